// Shows the selected operation or time range in all parts of the page: charts, tables and trace.

/**
 * Marks a time range in all charts with a time axis, and everything that belongs to it in the tables.
 * @param {{ from: number, to: number, operation?: number, key?: string } | null} selected seconds, and the operation
 */
function markSelected(selected) {
  for (const old of document.querySelectorAll(".chosen")) {
    if (old.localName === "rect") old.remove();
    else old.classList.remove("chosen");
  }
  for (const chart of document.querySelectorAll("svg[data-axis]")) markChart(chart, selected);
  trace.operation = selected?.operation === undefined ? "" : String(selected.operation);
  markTrace(selected ? [selected.from, selected.to] : []);
  if (!selected) return;
  for (const link of document.querySelectorAll(".faults a[href^='#t=']")) {
    const [from, to] = rangeOf(link.getAttribute("href").slice(3));
    link.closest("tr").classList.toggle("chosen", from <= selected.to && selected.from <= to);
  }
  const links = [`#op=${selected.operation}`, `#key=${encodeURIComponent(selected.key ?? "")}`];
  for (const link of document.querySelectorAll("main table a")) {
    if (links.includes(link.getAttribute("href")) && !link.closest("#values"))
      link.closest("tr").classList.add("chosen");
  }
}

/** Parses `1.20..1.35` and `1.20..end`. */
function rangeOf(text) {
  return text.split("..").map((time) => (time === "end" ? Infinity : Number(time)));
}

/** Draws the selected time range over a static chart. `data-axis` holds its times and their positions. */
function markChart(chart, selected) {
  if (!selected) return;
  const [from, to, left, right, bottom] = chart.dataset.axis.split(" ").map(Number);
  if (selected.to < from || selected.from > to) return;
  const x = (time) => left + ((Math.min(Math.max(time, from), to) - from) / (to - from)) * (right - left);
  const mark = document.createElementNS(chart.namespaceURI, "rect");
  const sides = {
    class: "chosen",
    x: x(selected.from) - 1,
    y: 1,
    width: x(selected.to) - x(selected.from) + 2,
    height: bottom - 1,
  };
  for (const [name, value] of Object.entries(sides)) mark.setAttribute(name, String(value));
  chart.append(mark);
}

/** Returns a table with the value of a key after each operation, or after those around the selected one. */
function valuesOf(run, key, selected) {
  const values = run.values.get(key);
  if (!values) {
    const reason = byId("values").dataset.missing;
    return reason ? [Object.assign(document.createElement("p"), { className: "note", textContent: reason })] : [];
  }
  const place = values.rows.indexOf(selected),
    AROUND = 5,
    MAX_ROWS = 300;
  // An operation without effect has no row: the values at its time are shown.
  const near =
    place < 0 && selected >= 0 ? values.rows.findIndex((row) => run.finish[row] >= run.start[selected]) : place;
  const from = near < 0 ? 0 : Math.max(0, near - AROUND),
    to = near < 0 ? MAX_ROWS : near + AROUND;
  const title = document.createElement("h3"),
    note = document.createElement("p"),
    table = document.createElement("table");
  title.textContent = key ? `Key ${values.label} after each operation` : "The value after each operation";
  note.className = "note";
  note.textContent =
    "The operations are in an order that their times allow. The values are the model's, and no node need have held them." +
    (values.illegal.size ? " ✗ marks a result that no such order of the earlier operations allows." : "") +
    (near >= 0 || values.rows.length > MAX_ROWS
      ? ` Showing ${Math.min(to, values.rows.length) - from} of ${values.rows.length}.`
      : "");
  const head = table.createTHead().insertRow();
  for (const name of ["#", "completed, s", "client", "operation", "value after it"]) {
    const cell = document.createElement("th");
    cell.scope = "col";
    cell.textContent = name;
    head.append(cell);
  }
  const body = table.createTBody();
  for (let at = from; at < Math.min(to, values.rows.length); at += 1) {
    const row = values.rows[at],
      line = body.insertRow(),
      link = document.createElement("a");
    link.href = `#op=${run.index[row]}`;
    link.textContent = String(run.index[row]);
    line.insertCell().append(link);
    const completed = Number.isNaN(run.finish[row]) ? "never" : run.finish[row].toFixed(3);
    for (const text of [completed, run.client(row), run.long(row), values.texts[at]]) {
      const cell = line.insertCell();
      cell.textContent = text;
      cell.dir = "auto";
    }
    if (values.illegal.has(at)) {
      line.classList.add("wrong");
      line.cells[3].prepend("✗ ");
    }
    if (at === place) line.classList.add("chosen");
  }
  const box = document.createElement("div");
  box.className = "scroll";
  box.tabIndex = 0;
  box.role = "group";
  box.ariaLabel = "Scrolls";
  box.append(table);
  return [title, note, box];
}

/** Returns labels and texts for a time range. */
function detailsOf(run, from, to) {
  const outcomes = [0, 0, 0];
  for (let row = 0; row < run.count; row += 1) {
    const end = Number.isNaN(run.finish[row]) ? run.end : run.finish[row];
    if (run.start[row] <= to && end >= from) outcomes[run.outcome[row]] += 1;
  }
  const faults = run.faults.filter((fault) => fault.from <= to && fault.to >= from);
  const states = run.nodes.map((node) => {
    const during = node.bands.filter((band) => band.from <= to && band.to > from);
    return [node.name, during.map((band) => (band.epoch ? `${band.state}, ${band.epoch}` : band.state)).join(" → ")];
  });
  return [
    ["selected", `${from.toFixed(3)} to ${to.toFixed(3)} s`],
    ["operations in progress", `${outcomes[0]} ok, ${outcomes[1]} fail, ${outcomes[2]} info`],
    ["faults", faults.map((fault) => `${fault.kind} ${fault.text}`).join("; ") || "none"],
    ...states.filter(([, said]) => said),
  ];
}
