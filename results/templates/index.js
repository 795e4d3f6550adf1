// Filtering and sorting the table of runs.
{
  /** @type {HTMLTableElement} */
  const table = document.querySelector("table.runs");
  const find = byId("find");
  find?.addEventListener("input", () => {
    const words = find.value.toLowerCase().split(/\s+/);
    let shown = 0;
    for (const row of table.tBodies[0].rows) {
      // The counts would match a seed.
      const cells = [...row.querySelectorAll("td:not(.right)")].map((cell) => cell.textContent);
      const text = [...cells, row.dataset.names].join(" ").toLowerCase();
      // The terminal prints paths of runs, whose beginning depends on the machine.
      const run = `/${row.dataset.names.toLowerCase().split(" ").at(-1)}`;
      // A number is not a part of another one.
      const has = (word) =>
        /^\d+:?$/.test(word) ? text.split(/\s+/).includes(word.replace(":", "")) : text.includes(word);
      row.hidden = !words.every((word) => has(word) || word.endsWith(run) || word.includes(`${run}/`));
      if (!row.hidden) shown += 1;
    }
    byId("found").textContent = find.value ? `${shown} of ${table.tBodies[0].rows.length}` : "";
  });
  const sort = (column, head) => {
    const falling = head.getAttribute("aria-sort") === "ascending";
    for (const other of table.tHead.rows[0].cells) other.removeAttribute("aria-sort");
    head.setAttribute("aria-sort", falling ? "descending" : "ascending");
    // Remove thousands separators.
    const key = (row) => row.cells[column].textContent.trim().replace(/(?<=\d),(?=\d{3})/g, "");
    const rows = [...table.tBodies[0].rows].sort((a, b) => key(a).localeCompare(key(b), "en", { numeric: true }));
    table.tBodies[0].append(...(falling ? rows.reverse() : rows));
  };
  for (const [column, head] of [...(table?.tHead.rows[0].cells ?? [])].entries()) {
    const button = document.createElement("button");
    button.type = "button";
    button.className = "sort";
    button.append(...head.childNodes);
    button.addEventListener("click", () => sort(column, head));
    head.append(button);
  }
}
