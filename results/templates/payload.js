// Decodes the columns written by timeline.rs. No other file depends on the format.

/**
 * @typedef {object} Run
 * @property {number} count the number of operations
 * @property {number} end seconds
 * @property {number} tick the resolution of all times, in seconds
 * @property {Float64Array} index @property {Float64Array} start seconds @property {Float64Array} finish seconds, NaN if never
 * @property {Int32Array} lane @property {Uint8Array} outcome 0 ok, 1 fail, 2 info
 * @property {Int32Array} place the position within its lane
 * @property {number[][]} rowsOf the rows of each lane, ordered by start
 * @property {Map<string, { label: string, rows: number[], texts: string[], illegal: Set<number> }>} values the values of each key, in the order of its operations
 * @property {(row: number) => string} short `w 7=5`
 */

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

async function readRun() {
  const p = JSON.parse(await unpacked("payload"));
  const count = p.start.length;
  const tick = p.unit / 1e9;
  const seconds = (ticks) => ticks * tick;
  const index = new Float64Array(count),
    start = new Float64Array(count),
    finish = new Float64Array(count);
  const lane = new Int32Array(count),
    outcome = new Uint8Array(count);
  const laneOf = new Map(p.lanes.flatMap((processes, n) => processes.map((process) => [process, n])));
  const rowsOf = p.lanes.map(() => []);
  let at = 0,
    number = 0,
    newest = 0;
  // Positions of strings count back from the newest one.
  const place = (back) => {
    if (!back) return 0;
    const found = newest + 2 - (back > 0 ? back : back + 1);
    newest = Math.max(newest, found);
    return found;
  };
  for (let row = 0; row < count; row += 1) {
    number += p.index[row];
    at += p.start[row];
    index[row] = number;
    start[row] = seconds(at);
    finish[row] = p.length[row] < 0 ? NaN : seconds(at + p.length[row]);
    outcome[row] = "ofi".indexOf(p.outcome[row]);
    p.argument[row] = place(p.argument[row]);
    p.result[row] = place(p.result[row]);
    lane[row] = laneOf.get(p.process[row]) ?? 0;
    rowsOf[lane[row]].push(row);
  }
  const isInOrder = (rows) => rows.every((row, n) => n === 0 || start[rows[n - 1]] <= start[row]);
  for (const rows of rowsOf) if (!isInOrder(rows)) rows.sort((a, b) => start[a] - start[b] || a - b);
  const places = new Int32Array(count);
  for (const rows of rowsOf)
    rows.forEach((row, n) => {
      places[row] = n;
    });
  // With a million operations, building a map takes longer than a linear search.
  const rowOf = {
    get: (wanted) => {
      const row = index.indexOf(wanted);
      return row < 0 ? undefined : row;
    },
  };
  let answered = 0;
  const answers = new Map(p.answered.row.map((by, n) => [(answered += by), n]));
  const errors = new Map(p.error.row.map((row, n) => [row, p.strings[p.error.text[n]]]));

  /** A long string has a short form, which keeps the places where it differs from similar ones. */
  const brief = (at) => p.labels[at] ?? p.strings[at];
  const client = (process) => p.names[process] ?? `client ${process}`;
  /** Several processes may have one name. @param {number[]} processes @param {Record<number, string>} names */
  const clientsOf = (processes, names) => [
    ...new Set(processes.map((process, n) => names[process] ?? (n === 0 ? client(process) : process))),
  ];
  /** There is room for one name or two numbers. @param {number[]} processes */
  const laneName = (processes) => {
    const clients = clientsOf(processes, p.short_names);
    return clients.length > (processes[0] in p.names ? 1 : 2) ? `${clients[0]}, …` : clients.join(", ");
  };

  const values = new Map(
    p.states.map((key) => [
      p.strings[p.key[key.row[0]]] ?? "",
      {
        label: brief(p.key[key.row[0]]),
        rows: key.row,
        texts: key.value.map(brief),
        illegal: new Set(key.illegal),
      },
    ]),
  );

  const text = (column, row) => p.strings[p[column][row]];
  /** Formats the value like `operation_words` in text.rs. */
  const value = (row) => {
    const ok = outcome[row] === 0,
      asked = p.argument[row],
      got = p.result[row];
    if (!asked && text("function", row) === "write") return "nil";
    if (!asked && (!ok || (!got && text("function", row) !== "read"))) return "";
    if (!asked) return got ? brief(got) : "nil";
    const isRecord = text("function", row) === "call" && p.strings[asked].startsWith("{");
    if (!ok || !got || (got === asked && (isRecord || p.echoing.includes(text("function", row))))) return brief(asked);
    if (p.strings[asked].startsWith("[[") && p.strings[got].startsWith("[")) return brief(got);
    return `${brief(asked)} → ${brief(got)}`;
  };
  const label = (row, name) => {
    const key = brief(p.key[row]),
      said = value(row);
    return name + (key ? ` ${key}` : "") + (said ? (key ? "=" : " ") + said : "");
  };
  return {
    count,
    tick,
    end: seconds(p.end),
    index,
    start,
    finish,
    lane,
    place: places,
    outcome,
    rowsOf,
    rowOf,
    laneNames: p.lanes.map(laneName),
    laneTitles: p.lanes.map((processes) => clientsOf(processes, p.names).join(", then ")),
    faults: p.faults.map((fault) => ({ ...fault, from: seconds(fault.from), to: seconds(fault.to) })),
    nodes: p.nodes.map((node) => ({
      name: node.name,
      logs: (node.logs ?? []).map(([at, text]) => ({ at: seconds(at), text })),
      bands: node.bands.map(([from, to, paint, state, epoch]) => ({
        from: seconds(from),
        to: seconds(to),
        paint,
        state,
        epoch,
      })),
    })),
    phases: p.phases.map(([time, name]) => ({ time: seconds(time), name })),
    witnesses: p.witnesses,
    numbered: p.numbered,
    values,
    moment: p.moment === null ? null : seconds(p.moment),
    opens: p.opens && p.opens.map(seconds),
    short: (row) => {
      const name = text("function", row);
      return label(row, name === "read" ? "r" : name === "write" ? "w" : name);
    },
    long: (row) => label(row, text("function", row)),
    client: (row) => client(p.process[row]),
    key: (row) => text("key", row),
    keyLabel: (row) => brief(p.key[row]),
    /** Returns labels and texts for the details of an operation. */
    details: (row) => {
      const n = answers.get(row);
      const role = n === undefined ? "" : p.strings[p.answered.role[n]];
      const epoch = n === undefined ? "" : p.strings[p.answered.epoch[n]];
      const by =
        n === undefined
          ? "not recorded"
          : p.strings[p.answered.node[n]] +
            (role ? `, ${role}` : "") +
            (!epoch ? "" : role ? ` of ${epoch}` : `, in ${epoch}`);
      const rows = [
        ["operation", `#${index[row]}`],
        ["client", client(p.process[row])],
        ["function", text("function", row)],
        ["key", text("key", row)],
        ["argument", text("argument", row) || "nil"],
        ["result", text("result", row) || "nil"],
        ["outcome", ["ok: it took effect", "fail: it had no effect", "info: unknown"][outcome[row]]],
        ["invoked", `${start[row].toFixed(3)} s`],
        [
          "completed",
          Number.isNaN(finish[row])
            ? "never"
            : `${finish[row].toFixed(3)} s, after ${((finish[row] - start[row]) * 1000).toFixed(tick < 0.001 ? 3 : 0)} ms`,
        ],
        ["answered by", by],
        ["error", errors.get(row) ?? ""],
      ];
      return rows.filter(([, said]) => said !== "");
    },
  };
}
