"use strict";
// Theme, copying, dialogs and the trace search: everything except the timeline.
document.documentElement.classList.add("scripts");

/** @param {string} id @returns {any} the element with this id, or null */
const byId = (id) => document.getElementById(id);

const prefersDark = matchMedia("(prefers-color-scheme: dark)");

/** Some browsers offer no storage to pages opened from disk. */
function remembered() {
  try {
    return localStorage.getItem("shakedown-theme");
  } catch {
    return null;
  }
}

function toggleTheme() {
  const root = document.documentElement;
  const dark = root.dataset.theme ? root.dataset.theme === "dark" : prefersDark.matches;
  root.dataset.theme = dark ? "light" : "dark";
  try {
    localStorage.setItem("shakedown-theme", root.dataset.theme);
  } catch {
    /* applies to this page view only */
  }
  dispatchEvent(new Event("themechange"));
}

if (["light", "dark"].includes(remembered() ?? "")) document.documentElement.dataset.theme = remembered() ?? "";
prefersDark.addEventListener("change", () => dispatchEvent(new Event("themechange")));
byId("theme")?.addEventListener("click", toggleTheme);

/** Copies the text of an element, or selects it if the clipboard isn't available. */
async function copy(id) {
  const source = byId(id);
  const button = document.querySelector(`[data-copies="${id}"]`);
  const say = (word) => {
    if (!button) return;
    button.textContent = word;
    setTimeout(() => {
      button.textContent = "Copy";
    }, 1600);
  };
  try {
    await navigator.clipboard.writeText(source.textContent);
    say("Copied");
  } catch {
    const range = document.createRange();
    range.selectNodeContents(source);
    getSelection()?.removeAllRanges();
    getSelection()?.addRange(range);
    let copied = false;
    try {
      copied = document.execCommand("copy");
    } catch {
      /* it stays selected */
    }
    say(copied ? "Copied" : "Selected");
  }
}

for (const button of document.querySelectorAll("[data-copies]")) {
  button.addEventListener("click", () => copy(button.getAttribute("data-copies")));
}
byId("help")?.addEventListener("click", () => byId("keys").showModal());

// Scroll the trace to the last line of the witness.
const marked = [...document.querySelectorAll("#log tr.m")].at(-1);
if (marked instanceof HTMLElement) {
  const box = byId("log").parentElement;
  box.scrollTop = Math.max(0, marked.offsetTop - box.clientHeight / 2);
}

/** Decompresses an embedded text. @param {string} id */
async function unpacked(id) {
  const packed = byId(id).textContent;
  return new Response(new Blob([bytesOf(packed)]).stream().pipeThrough(new DecompressionStream("deflate-raw"))).text();
}

/** @param {string} packed base64 @returns {Uint8Array<ArrayBuffer>} */
function bytesOf(packed) {
  if ("fromBase64" in Uint8Array) return /** @type {any} */ (Uint8Array).fromBase64(packed);
  // Older browsers: a plain loop takes a tenth of the time of an iterator.
  const letters = atob(packed),
    bytes = new Uint8Array(letters.length);
  for (let at = 0; at < bytes.length; at += 1) bytes[at] = letters.charCodeAt(at);
  return bytes;
}

// The trace: all lines if they are embedded, otherwise those shown. A search and a selected time range restrict it.
const filter = byId("filter"),
  FOUND = 500;
const trace = { lines: null, opened: null, range: null, operation: "" };

async function listTrace() {
  const table = byId("log");
  if (!table) return;
  const body = table.tBodies[0];
  trace.opened ??= [...body.rows];
  trace.lines ??= byId("lines")
    ? (await unpacked("lines")).trimEnd().split("\n")
    : trace.opened.map((row) => [...row.cells].map((cell) => cell.textContent.trim()).join("\t"));
  // Read the input only now: it may have changed during decompression.
  const wanted = filter.value.toLowerCase(),
    { range, operation } = trace;
  if (!wanted && !range) {
    body.replaceChildren(...trace.opened);
    byId("filtered").textContent = "";
    return;
  }
  const isDuring = (line) => {
    const time = parseFloat(line);
    return range[0] <= time && time <= range[1];
  };
  const found = trace.lines.filter((line) => (!range || isDuring(line)) && line.toLowerCase().includes(wanted));
  body.replaceChildren(
    ...found.slice(0, FOUND).map((line) => {
      const row = document.createElement("tr");
      for (const text of line.split("\t")) row.insertCell().textContent = text;
      if (operation && ` ${line.split("\t")[3]} `.includes(` operation=${operation} `)) row.className = "m";
      return row;
    }),
  );
  const during = range ? ` during the selection, ${range[0].toFixed(3)} to ${range[1].toFixed(3)} s` : "";
  byId("filtered").textContent =
    (found.length > FOUND
      ? `${found.length} lines; showing the first ${FOUND}`
      : `${found.length} of ${trace.lines.length} lines`) + during;
}
filter?.addEventListener("input", listTrace);
