// Draws the states after a step as one grid: a column for each node, and a row for each variable.

/**
 * @typedef {[number, string, string[][]]} StateChange the step, the node, and each new field, key and value; none if the state is lost
 * @typedef {Map<string, Map<string, Map<string, string>>>} States the values by field, key and node
 */

/** The number of a table's last rows that are shown even if they have not changed. */
const LAST_ROWS = 6;

/** The variables that the first screen shows come first. */
const HEADLINES = new Set([...document.querySelectorAll(".variables tbody th")].map((name) => name.textContent));

/** @param {Element} row */
const isHeadline = (row) => HEADLINES.has(row.querySelector("th")?.textContent);

/** @param {StateChange[]} changes @param {number} step @returns {States} */
function statesAfter(changes, step) {
  const states = new Map(),
    inner = (map, key) => map.get(key) ?? map.set(key, new Map()).get(key);
  for (const [after, node, fields] of changes) {
    if (after > step) continue;
    if (!fields.length) states.forEach((table) => table.forEach((values) => values.delete(node)));
    // Earlier releases stored no keys.
    for (const [field, ...rest] of fields) inner(inner(states, field), rest.at(-2) ?? "").set(node, rest.at(-1));
  }
  return states;
}

/** Splits a list or a map as Rust's `Debug` writes it. @param {string} text @returns {string[] | null} */
function elementsOf(text) {
  if (!/^[[{].*[\]}]$/.test(text)) return null;
  const parts = [""];
  let depth = 0;
  for (const [piece] of text.slice(1, -1).matchAll(/"(?:\\.|[^"\\])*"|, |./gu)) {
    if ("[{(".includes(piece)) depth += 1;
    if ("]})".includes(piece)) depth -= 1;
    if (piece === ", " && depth === 0) parts.push("");
    else parts[parts.length - 1] += piece;
  }
  return parts.filter(Boolean);
}

/** Of a list, only the new and the removed elements are marked. @param {string} before @param {string} now */
function drawChange(before, now) {
  const gone = elementsOf(before),
    list = elementsOf(now);
  if (!gone || !list?.some((part) => gone.includes(part)))
    return [element("del", "", before), " ", element("ins", "", now)];

  const parts = list.map((part) =>
    gone.includes(part) ? gone.splice(gone.indexOf(part), 1)[0] : element("ins", "", part),
  );
  return [
    now[0],
    ...parts.flatMap((part) => [", ", part]).slice(1),
    now.at(-1),
    " ",
    element("del", "", gone.join(", ")),
  ];
}

/** @param {string} name @param {string[][]} values each node's earlier and present one */
function drawVariable(name, values) {
  const cells = values.map(([before, now]) =>
    before === now
      ? element("td", now ? "" : "absent", now || "nil")
      : element("td", "", ...drawChange(before || "nil", now || "nil")),
  );
  return element("tr", "", Object.assign(element("th", "", name), { scope: "row" }), ...cells);
}

/** @param {StateChange[]} changes @param {number} step @param {number} earlier @returns {HTMLElement[]} */
function drawStates(changes, step, earlier) {
  const natural = new Intl.Collator("en", { numeric: true }).compare;
  const nodes = [
    ...new Set(changes.filter(([after, , fields]) => after <= step && fields.length).map(([, node]) => node)),
  ].sort(natural);
  const both = [statesAfter(changes, earlier), statesAfter(changes, step)];

  const rows = [...both[1]].flatMap(([field, table]) => {
    const all = [...table.keys()].sort(natural).flatMap((key) => {
      const values = nodes.map((node) => both.map((states) => states.get(field)?.get(key)?.get(node) ?? ""));
      return values.flat().some(Boolean) ? [drawVariable(key ? `${field}[${key}]` : field, values)] : [];
    });
    const folded = all.slice(0, -LAST_ROWS).filter((row) => !row.querySelector("ins, del") && !isHeadline(row));
    if (folded.length < 2) return all;

    const more = element(
      "tr",
      "",
      Object.assign(element("td", "", element("button", "", `${folded.length} more of ${field}`)), {
        colSpan: nodes.length + 1,
      }),
    );
    more.addEventListener("click", () => [more, ...folded].forEach((row) => row.toggleAttribute("hidden")));
    folded.forEach((row) => row.toggleAttribute("hidden"));
    return [more, ...all];
  });
  const heads = element(
    "tr",
    "",
    ...["state", ...nodes].map((name) => Object.assign(element("th", "", name), { scope: "col" })),
  );
  return rows.length
    ? [element("table", "states", heads, ...rows.filter(isHeadline), ...rows.filter((row) => !isHeadline(row)))]
    : [];
}
