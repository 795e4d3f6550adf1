// The rows of the message diagram: a click shows the whole message, and selects it in the rest of the page.

/**
 * @param {(index: number) => void} selectOperation
 * @param {(from: number, to: number) => void} selectTimes
 */
function startDiagram(selectOperation, selectTimes) {
  const panel = byId("row");

  /** @param {Element | null} row */
  function open(row) {
    document.querySelector(".diagram .opened")?.classList.remove("opened");
    panel.hidden = !row;
    if (!row) return;

    row.classList.add("opened");
    panel.querySelector("b").textContent = row.querySelector("title").textContent;
    panel.querySelector("pre").textContent = row.getAttribute("data-whole");

    const [kind, selected] = row.getAttribute("data-selects").split("=");
    const [from, to] = rangeOf(selected);
    if (kind === "op") selectOperation(Number(selected)); else selectTimes(from, to);
  }

  for (const row of document.querySelectorAll(".diagram .row")) {
    row.addEventListener("click", () => open(row));
    row.addEventListener("keydown", (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== "Enter" && event.key !== " ") return;
      event.preventDefault();
      open(row);
    });
  }
  panel?.querySelector("button").addEventListener("click", () => open(null));
}
