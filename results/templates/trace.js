// The trace: all lines if they are embedded, otherwise those shown. A search restricts it. A selection only marks its
// lines, since their causes lie before it.
const filter = byId("filter"),
  FOUND = 500;
/** `focus` is the time to scroll to. */
const trace = { lines: null, opened: null, range: null, focus: 0, operation: "" };

/** @param {string} query @returns {(text: string) => boolean} true for a text with all its words, in any order */
function matcherOf(query) {
  const words = query.toLowerCase().match(/\S+/g) ?? [];
  return (text) => words.every((word) => text.toLowerCase().includes(word));
}

/** Marks the lines of a time range, in the milliseconds that the trace has. @param {number[]} times seconds */
function markTrace(times) {
  const rounded = times.map((time) => Math.round(time * 1000) / 1000);
  trace.range = times.length ? [Math.min(...rounded), Math.max(...rounded)] : null;
  trace.focus = rounded[0];
  listTrace();
}

/** @param {string} line */
function isSelectedLine(line) {
  const time = parseFloat(line);
  return trace.range !== null && trace.range[0] <= time && time <= trace.range[1];
}

/** @param {string} line */
function drawLine(line) {
  const row = document.createElement("tr"),
    cells = line.split("\t");
  for (const text of cells) row.insertCell().textContent = text;
  row.classList.toggle("during", isSelectedLine(line));
  row.classList.toggle("m", trace.operation !== "" && ` ${cells[3]} `.includes(` operation=${trace.operation} `));
  return row;
}

/** Scrolls to the selection, or else to the last line of the witness. */
function scrollTrace() {
  const rows = [...byId("log").tBodies[0].rows];
  const row = trace.range
    ? rows.find((one) => parseFloat(one.cells[0].textContent) >= trace.focus)
    : rows.findLast((one) => one.matches(".m"));
  const box = byId("log").parentElement;
  box.scrollTop = row ? row.offsetTop - box.clientHeight / 2 : 0;
}

async function listTrace() {
  const table = byId("log");
  if (!table) return;
  const body = table.tBodies[0];
  trace.opened ??= [...body.rows];
  trace.lines ??= byId("lines")
    ? (await unpacked("lines")).trimEnd().split("\n")
    : trace.opened.map((row) => [...row.cells].map((cell) => cell.textContent.trim()).join("\t"));

  // Read the input only now: it may have changed during decompression.
  const { range, focus } = trace;
  if (!filter.value && !range) {
    body.replaceChildren(...trace.opened);
    byId("filtered").textContent = "";
    scrollTrace();
    return;
  }

  const found = trace.lines.filter(matcherOf(filter.value));
  const earlier = range ? found.findLastIndex((line) => parseFloat(line) < focus) : 0;
  const first = Math.max(0, Math.min(earlier - FOUND / 5, found.length - FOUND));
  body.replaceChildren(...found.slice(first, first + FOUND).map(drawLine));
  scrollTrace();

  const parts = [`${found.length} of ${trace.lines.length} lines`];
  if (found.length > FOUND) parts.push(`showing ${first + 1} to ${first + FOUND}`);
  if (range) {
    const [from, to] = range.map((time) => time.toFixed(3));
    parts.push(`marked: ${found.filter(isSelectedLine).length} during the selection, ${from} to ${to} s`);
  }
  byId("filtered").textContent = parts.join("; ");
}

if (filter) {
  filter.addEventListener("input", listTrace);
  // A closed section cannot scroll.
  byId("trace").addEventListener("revealed", scrollTrace);
}
