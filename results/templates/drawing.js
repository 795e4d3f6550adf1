// Draws faults, clients and nodes on a canvas with a common time axis.

const GUTTER = 112,
  AXIS = 24,
  OVERVIEW = 14,
  FAULT = 17,
  NODE = 17,
  LATENCY = 52,
  GAP = 6;

/**
 * Computes the vertical positions of all rows. The nodes come before the clients, of which there may be many.
 * @param {any} run @param {boolean} hasLatency @param {number[]} shown the lanes of clients, from the top
 */
function layOut(run, hasLatency, shown) {
  const kinds = [];
  for (const fault of run.faults) {
    let row = kinds.find(
      (candidate) =>
        candidate.kind === fault.kind &&
        candidate.faults.every((other) => other.to <= fault.from || fault.to <= other.from),
    );
    if (!row) {
      row = { kind: fault.kind, faults: [] };
      kinds.splice(kinds.findLastIndex((candidate) => candidate.kind === fault.kind) + 1 || kinds.length, 0, row);
    }
    row.faults.push(fault);
  }
  const lanes = run.rowsOf.length;
  const lane = lanes <= 12 ? 22 : lanes <= 30 ? 18 : lanes <= 60 ? 14 : 8;
  let y = OVERVIEW + AXIS + 4;
  for (const row of kinds) {
    row.y = y;
    y += FAULT;
  }
  const nodeTop = kinds.length ? y + GAP : y;
  const valueTop = run.nodes.length ? nodeTop + run.nodes.length * NODE + GAP : nodeTop;
  const laneTop = run.values.size ? valueTop + NODE + GAP : valueTop;
  const latencyTop = laneTop + shown.length * lane + GAP;
  const height = latencyTop + (hasLatency ? LATENCY : 0) + (run.phases.length ? 18 : GAP);
  const tops = new Map(shown.map((n, place) => [n, laneTop + place * lane]));
  return { kinds, lane, shown, tops, latencyTop, laneTop, valueTop, nodeTop, height };
}

const SEGMENTER = new Intl.Segmenter();

/** A part of a number would read as another number, and a part of an emoji as none. @param {string} text */
function indivisibleParts(text) {
  if (/[^ -~…→]/.test(text)) return Array.from(SEGMENTER.segment(text), (part) => part.segment);
  return text.match(/(?<!\d)\d{1,12}(?!\d)|./g);
}

/** Resolves the colours of the style sheet, because a canvas can't use CSS variables. */
function readColours() {
  const probe = document.createElement("span");
  probe.className = "probe";
  document.body.append(probe);
  const colours = {};
  for (const name of [
    "ground",
    "panel",
    "line",
    "faint",
    "ink",
    "muted",
    "ok",
    "ok-ink",
    "info",
    "info-ground",
    "info-edge",
    "fail",
    "proof",
    "proof-ink",
    "badge",
    "bad",
    "leader",
    "leader-ink",
    "candidate",
    "candidate-ink",
    "follower",
    "follower-ink",
    "down",
    "down-line",
    "down-ink",
    "fault",
    "fault-ink",
    "fault-edge",
    "leader-edge",
    "link",
  ]) {
    probe.style.color = `var(--${name})`;
    colours[name] = getComputedStyle(probe).color;
  }
  probe.style.font = "11px var(--text)";
  colours.font = getComputedStyle(probe).fontFamily;
  probe.style.font = "11px var(--mono)";
  colours.mono = getComputedStyle(probe).fontFamily;
  probe.remove();
  return colours;
}

/** Creates a hatch pattern in device pixels, so that it looks the same on every screen. */
function hatch(context, ground, line, size, ratio) {
  const tile = document.createElement("canvas");
  const side = Math.round(size * ratio);
  tile.width = tile.height = side;
  const pen = tile.getContext("2d");
  pen.fillStyle = ground;
  pen.fillRect(0, 0, side, side);
  pen.strokeStyle = line;
  pen.lineWidth = side / 3;
  pen.beginPath();
  for (const shift of [-side, 0, side]) {
    pen.moveTo(shift, side);
    pen.lineTo(shift + side, 0);
  }
  pen.stroke();
  const pattern = context.createPattern(tile, "repeat");
  pattern.setTransform(new DOMMatrix().scale(1 / ratio));
  return pattern;
}

/** Returns the position of the first row that starts at or after a time. */
function firstAt(rows, start, time) {
  let low = 0,
    high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (start[rows[middle]] < time) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The powers of ten around all latencies, in seconds. @param {Run} run @returns {[number, number] | null} */
function decadesOf(run) {
  let least = Infinity,
    most = 0;
  for (let row = 0; row < run.count; row += 1) {
    const latency = Math.max(run.finish[row] - run.start[row], run.tick);
    if (latency < least) least = latency;
    if (latency > most) most = latency;
  }
  const low = Math.floor(Math.log10(least));
  return most ? [low, Math.max(low + 1, Math.ceil(Math.log10(most)))] : null;
}

class Drawing {
  constructor(run, canvas, axisCopy) {
    this.run = run;
    this.canvas = canvas;
    this.axisCopy = axisCopy;
    this.pen = canvas.getContext("2d", { alpha: false });
    this.decades = "latency" in canvas.dataset ? decadesOf(run) : null;
    this.layout = layOut(run, this.decades !== null, []);
    this.view = { from: 0, to: Math.max(run.end, run.tick) };
    this.selected = -1;
    this.letters = new Map();
    /** If set, operations on other keys are faded. */
    this.key = null;
    /** The selected time range. */
    this.range = null;
    /** The key whose values are shown. */
    this.valued = run.values.keys().next().value;
    this.theme();

    // The page must not move when lanes appear.
    const all = layOut(run, this.decades !== null, [...run.rowsOf.keys()]);
    canvas.parentElement.style.height = `${all.height + 2}px`;
    axisCopy.style.height = `${OVERVIEW + AXIS}px`;
    canvas.style.marginTop = `-${OVERVIEW + AXIS}px`;
  }

  /** A client gets its lane once one of its operations is in view, and keeps it. Those of the proof come first. */
  addLanes() {
    const { run, view, layout } = this;
    const isInView = (lane) => {
      const rows = run.rowsOf[lane],
        last = firstAt(rows, run.start, view.to + run.tick) - 1;
      return last >= 0 && this.until(rows, last) >= view.from;
    };
    const ofProof = [...this.letters.keys()].map((row) => run.lane[row]).sort((a, b) => a - b);
    const shown = [...new Set([...layout.shown, ...ofProof, ...[...run.rowsOf.keys()].filter(isInView)])];
    if (shown.length === layout.shown.length) return;

    this.layout = layOut(run, this.decades !== null, shown);
    this.ratio = 0;
  }

  /** Scrolls the lane of an operation into sight. @param {number} row */
  scrollTo(row) {
    this.addLanes();
    const stage = this.canvas.parentElement,
      top = this.layout.tops.get(this.run.lane[row]);
    const lowest = top + this.layout.lane - stage.clientHeight;
    stage.scrollTop = Math.min(Math.max(stage.scrollTop, lowest), top - OVERVIEW - AXIS);
  }

  /** Returns the lane of a client at a height, if there is one. @param {number} y */
  laneAt(y) {
    return this.layout.shown[Math.floor((y - this.layout.laneTop) / this.layout.lane)];
  }

  theme() {
    this.colours = readColours();
    this.ratio = 0;
  }

  /** Adapts the canvas to the size of its element. */
  fit() {
    const width = this.canvas.clientWidth,
      ratio = devicePixelRatio || 1;
    if (width === this.width && ratio === this.ratio) return;
    this.width = width;
    this.ratio = ratio;
    this.canvas.width = Math.round(width * ratio);
    this.canvas.height = Math.round(this.layout.height * ratio);
    this.canvas.style.height = `${this.layout.height}px`;
    this.axisCopy.width = this.canvas.width;
    this.axisCopy.height = Math.round((OVERVIEW + AXIS) * ratio);
    const c = this.colours;
    this.infoHatch = hatch(this.pen, c["info-ground"], c.info, 6, ratio);
    this.downHatch = hatch(this.pen, c.down, c["down-line"], 5, ratio);
  }

  get plot() {
    return Math.max(1, this.width - GUTTER - 8);
  }
  x(time) {
    return GUTTER + ((time - this.view.from) / (this.view.to - this.view.from)) * this.plot;
  }
  time(x) {
    return this.view.from + ((x - GUTTER) / this.plot) * (this.view.to - this.view.from);
  }

  /** Returns the end of an operation's bar. Without an answer, it extends to the client's next operation. */
  until(rows, n) {
    const row = rows[n];
    if (this.run.outcome[row] !== 2 && !Number.isNaN(this.run.finish[row])) return this.run.finish[row];
    const next = n + 1 < rows.length ? this.run.start[rows[n + 1]] : this.run.end;
    return Number.isNaN(this.run.finish[row])
      ? next
      : Math.min(Math.max(this.run.finish[row], this.run.start[row]), next);
  }

  draw() {
    this.addLanes();
    this.fit();
    const { pen, run, layout, colours: c } = this;
    pen.setTransform(this.ratio, 0, 0, this.ratio, 0, 0);
    pen.fillStyle = c.panel;
    pen.fillRect(0, 0, this.width, layout.height);
    pen.textBaseline = "middle";
    pen.direction = "ltr";
    this.overview();
    this.axis();
    pen.save();
    pen.beginPath();
    pen.rect(GUTTER, OVERVIEW + AXIS, this.plot, layout.height);
    pen.clip();
    this.tints();
    for (const row of layout.kinds) {
      for (const fault of row.faults)
        this.band(fault.from, fault.to, row.y, FAULT, c.fault, c["fault-ink"], fault.text, c["fault-edge"]);
    }
    run.nodes.forEach((node, n) => this.node(node, layout.nodeTop + n * NODE));
    this.values();
    if (this.decades) this.latencies();
    layout.tops.forEach((top, n) => this.lane(run.rowsOf[n], top));
    this.marks();
    this.highlights();
    pen.restore();
    this.names();
    if (this.canvas.width) this.axisCopy.getContext("2d").drawImage(this.canvas, 0, 0);
  }

  font(size, weight = "", family = this.colours.font) {
    this.pen.font = `${weight} ${size}px ${family}`;
  }

  /** Draws the overview of the whole run, with a frame around the visible part. */
  overview() {
    const { pen, run, colours: c } = this;
    const at = (time) => GUTTER + (time / Math.max(run.end, run.tick)) * this.plot;
    pen.fillStyle = c.faint;
    pen.fillRect(GUTTER, 3, this.plot, 8);
    pen.fillStyle = c["fault-edge"];
    pen.globalAlpha = 0.45;
    for (const fault of run.faults) pen.fillRect(at(fault.from), 3, Math.max(1, at(fault.to) - at(fault.from)), 8);
    pen.globalAlpha = 1;
    pen.fillStyle = c.proof;
    for (const row of this.letters.keys()) pen.fillRect(at(run.start[row]) - 1, 2, 3, 10);
    if (run.moment !== null) pen.fillRect(at(run.moment) - 1, 2, 3, 10);
    pen.strokeStyle = c.ink;
    pen.lineWidth = 1.5;
    const left = Math.max(GUTTER, at(this.view.from)),
      right = Math.min(GUTTER + this.plot, at(this.view.to));
    pen.strokeRect(left + 0.5, 2, Math.max(3, right - left - 1), 10);
  }

  axis() {
    const { pen, colours: c, layout } = this;
    const span = this.view.to - this.view.from;
    let step = 10 ** Math.floor(Math.log10((span * 100) / this.plot));
    for (const factor of [1, 2, 5, 10]) {
      if (((step * factor) / span) * this.plot >= 80) {
        step *= factor;
        break;
      }
    }
    this.font(11);
    pen.textAlign = "center";
    pen.lineWidth = 1;
    const decimals = Math.max(3, -Math.floor(Math.log10(step)));
    for (let n = Math.ceil(Math.max(0, this.view.from) / step); n * step <= this.view.to; n += 1) {
      const x = Math.round(this.x(n * step)) + 0.5;
      pen.strokeStyle = c.faint;
      pen.beginPath();
      pen.moveTo(x, OVERVIEW + AXIS);
      pen.lineTo(x, layout.height);
      pen.stroke();
      if (x < GUTTER + 18 || x > this.width - 18) continue;
      pen.fillStyle = c.muted;
      pen.fillText((n * step).toFixed(Math.min(decimals, 6)), x, OVERVIEW + AXIS / 2);
    }
  }

  tints() {
    const { pen, colours: c, layout } = this;
    pen.globalAlpha = 0.28;
    pen.fillStyle = c.fault;
    for (const fault of this.run.faults) {
      const left = this.x(fault.from),
        right = this.x(fault.to);
      if (right >= GUTTER && left <= this.width)
        pen.fillRect(left, layout.nodeTop - 3, Math.max(1, right - left), layout.height);
    }
    pen.globalAlpha = 1;
  }

  band(from, to, y, height, fill, ink, text, edge, weight = "") {
    const { pen } = this;
    const left = Math.max(GUTTER - 4, this.x(from)),
      right = Math.min(this.width + 4, this.x(to));
    if (right < GUTTER || left > this.width) return;
    const width = Math.max(1.5, right - left);
    pen.fillStyle = fill;
    pen.fillRect(left, y + 1.5, width, height - 3);
    if (edge) {
      pen.fillStyle = edge;
      pen.fillRect(left, y + 1.5, 1.5, height - 3);
    }
    this.font(11, weight);
    const from2 = Math.max(left, GUTTER);
    this.write(
      text,
      from2 + 5,
      y + height / 2 + 0.5,
      right - from2 - 8,
      ink,
      fill === this.downHatch ? this.colours.down : null,
    );
  }

  /** Shortens a text in its middle: its end has the value of an operation, or the number of a client. */
  fitted(text, room) {
    const width = (shown) => this.pen.measureText(shown).width;
    if (width(text) <= room) return text;

    const letters = indivisibleParts(text);
    for (
      let kept = Math.min(Math.ceil((letters.length * room) / width(text)), letters.length - 1);
      kept >= 2;
      kept -= 1
    ) {
      const start = Math.ceil(kept / 2);
      const shown = `${letters.slice(0, start).join("")}…${letters.slice(start - kept).join("")}`.replace(/…+/g, "…");
      if (width(shown) <= room) return shown;
    }
    return "";
  }

  /** Writes text, shortened to the available width, or nothing if there is too little room. */
  write(text, x, y, room, ink, halo) {
    const { pen } = this;
    const shown = room >= 14 && text ? this.fitted(text, room) : "";
    if (!shown) return;
    pen.textAlign = "left";
    if (halo) {
      pen.fillStyle = halo;
      pen.fillRect(x - 2, y - 7, pen.measureText(shown).width + 4, 13);
    }
    pen.fillStyle = ink;
    pen.fillText(shown, x, y);
  }

  node(node, y) {
    const { pen, colours: c } = this;
    pen.fillStyle = c.faint;
    pen.fillRect(GUTTER, y + NODE / 2, this.plot, 1);
    for (const band of node.bands) {
      const said = band.epoch ? `${band.state}, ${band.epoch}` : band.state;
      if (band.paint === "leader")
        this.band(band.from, band.to, y, NODE, c.leader, c["leader-ink"], said, c["leader-edge"], "600");
      else if (band.paint === "candidate")
        this.band(band.from, band.to, y, NODE, c.candidate, c["candidate-ink"], said, c["candidate-ink"]);
      else if (band.paint === "down")
        this.band(band.from, band.to, y, NODE, this.downHatch, c["down-ink"], said, c.down, "600");
      else this.band(band.from, band.to, y, NODE, c.follower, c["follower-ink"], said, null);
    }
    pen.fillStyle = c.ink;
    for (const x of node.logs.map((log) => this.x(log.at))) {
      if (x >= GUTTER) pen.fillRect(Math.round(x), y + NODE - 5, 1, 4);
    }
  }

  /** Plots each completed operation at its start. The outcomes differ in colour and shape, and no spot is drawn twice. */
  latencies() {
    const { run, pen, view, layout, colours: c } = this;
    const [low, high] = this.decades,
      rows = LATENCY / 2,
      drawn = new Uint8Array(Math.ceil(this.width / 2 + 1) * rows);
    for (let row = 0; row < run.count; row += 1) {
      const start = run.start[row],
        latency = Math.max(run.finish[row] - start, run.tick);
      if (start < view.from || start > view.to || Number.isNaN(latency) || this.fades(row)) continue;
      const down = Math.round(((high - Math.log10(latency)) / (high - low)) * (rows - 1));
      drawn[Math.round(this.x(start) / 2) * rows + down] |= 1 << run.outcome[row];
    }

    // A square for ok, a dash for fail, and a bar for info.
    [
      [c.ok, 3, 3],
      [c.fail, 7, 2],
      [c["info-edge"], 2, 7],
    ].forEach(([colour, width, height], outcome) => {
      pen.fillStyle = colour;
      drawn.forEach((outcomes, spot) => {
        if ((outcomes >> outcome) & 1)
          pen.fillRect(
            2 * Math.floor(spot / rows) - width / 2,
            layout.latencyTop + 2 * (spot % rows) - height / 2,
            width,
            height,
          );
      });
    });
  }

  /** Draws the value of a key over time. Each operation takes effect as early as the order allows. */
  values() {
    const { run, layout, colours: c } = this;
    const values = run.values.get(this.valued);
    if (!values) return;
    let from = 0,
      now = 0,
      shown = "";
    values.rows.forEach((row, n) => {
      if (values.illegal.has(n)) return;
      now = Math.max(now, run.start[row]);
      if (values.texts[n] === shown) return;
      if (shown) this.band(from, now, layout.valueTop, NODE, c.follower, c.ink, shown, c.ok);
      [from, shown] = [now, values.texts[n]];
    });
    if (shown) this.band(from, run.end, layout.valueTop, NODE, c.follower, c.ink, shown, c.ok);
  }

  /** Draws one client. With many operations per pixel, each pixel shows the worst outcome. */
  lane(rows, y) {
    const { run, view, pen, colours: c, layout } = this;
    const first = Math.max(0, firstAt(rows, run.start, view.from) - 1),
      last = firstAt(rows, run.start, view.to);
    const top = y + 2,
      height = layout.lane - 4;
    if (last - first > this.plot / 2) {
      this.bins(rows, first, last, top, height);
      return;
    }
    const size = Math.min(11, layout.lane - 6);
    for (let n = first; n < last; n += 1) {
      const row = rows[n];
      if (this.letters.has(row)) continue;
      this.bar(rows, n, top, height);
    }
    this.font(size, "", c.mono);
    if (size < 8) return;
    for (let n = first; n < last; n += 1) {
      const row = rows[n];
      if (this.letters.has(row) || this.fades(row)) continue;
      const left = Math.max(GUTTER, this.x(run.start[row])),
        right = this.x(this.until(rows, n));
      if (right - left > 26)
        this.write(
          run.short(row),
          left + 4,
          top + height / 2 + 0.5,
          right - left - 7,
          run.outcome[row] === 0 ? c["ok-ink"] : c.ink,
          run.outcome[row] === 2 ? c["info-ground"] : null,
        );
    }
    pen.globalAlpha = 1;
  }

  /** Returns true if the operation is on another key than the selected one. */
  fades(row) {
    return this.key !== null && this.run.key(row) !== this.key;
  }

  bar(rows, n, top, height) {
    const { run, pen, colours: c } = this;
    const row = rows[n],
      outcome = run.outcome[row];
    pen.globalAlpha = this.fades(row) ? 0.12 : 1;
    const left = Math.max(GUTTER - 6, this.x(run.start[row])),
      right = Math.min(this.width + 6, this.x(this.until(rows, n)));
    const width = Math.max(2, right - left - 0.5);
    if (outcome === 0) {
      pen.fillStyle = c.ok;
      pen.fillRect(left, top, width, height);
    } else if (outcome === 1) {
      pen.fillStyle = c.panel;
      pen.fillRect(left, top, width, height);
      pen.strokeStyle = c.fail;
      pen.lineWidth = 1;
      pen.strokeRect(left + 0.5, top + 0.5, Math.max(1, width - 1), height - 1);
    } else {
      pen.fillStyle = this.infoHatch;
      pen.fillRect(left, top, width, height);
      pen.fillStyle = c["info-edge"];
      pen.fillRect(left, top, 1.5, height);
      pen.fillRect(left, top, width, 1);
      pen.fillRect(left, top + height - 1, width, 1);
      // A dotted line shows that the operation may still take effect after the client gave up.
      const next = n + 1 < rows.length ? run.start[rows[n + 1]] : run.end;
      const open = Math.min(this.width + 6, this.x(Math.max(next, this.until(rows, n))));
      for (let x = left + width + 2; x < open - 2; x += 5) pen.fillRect(x, top + height / 2 - 0.5, 2, 1.5);
    }
    pen.globalAlpha = 1;
  }

  bins(rows, first, last, top, height) {
    const { run, pen, colours: c } = this;
    const width = Math.ceil(this.plot) + 1;
    const worst = new Uint8Array(width),
      count = new Uint16Array(width);
    for (let n = first; n < last; n += 1) {
      const row = rows[n];
      if (this.fades(row)) continue;
      const from = Math.max(0, Math.floor(this.x(run.start[row]) - GUTTER));
      const to = Math.min(width - 1, Math.floor(this.x(this.until(rows, n)) - GUTTER));
      const severity = [1, 2, 3][run.outcome[row]];
      for (let x = from; x <= to; x += 1) {
        if (severity > worst[x]) worst[x] = severity;
        if (x === from) count[x] += 1;
      }
    }
    const fills = ["", c.ok, c.fail, c.info];
    for (let x = 0; x < width;) {
      let end = x + 1;
      while (end < width && worst[end] === worst[x] && Math.min(3, count[end]) === Math.min(3, count[x])) end += 1;
      if (worst[x]) {
        pen.globalAlpha = [0.55, 0.7, 0.85, 1][Math.min(3, count[x])];
        pen.fillStyle = fills[worst[x]];
        pen.fillRect(GUTTER + x, top, end - x, height);
      }
      x = end;
    }
    pen.globalAlpha = 1;
  }

  marks() {
    const { pen, run, layout, colours: c } = this;
    this.font(11);
    run.phases.forEach((phase, n) => {
      const x = Math.round(this.x(phase.time)) + 0.5;
      if (x < GUTTER || x > this.width) return;
      pen.strokeStyle = c.muted;
      pen.setLineDash([2, 3]);
      pen.lineWidth = 1;
      pen.beginPath();
      pen.moveTo(x, OVERVIEW + AXIS);
      pen.lineTo(x, layout.height);
      pen.stroke();
      pen.setLineDash([]);
      pen.textAlign = n === 0 ? "right" : "left";
      pen.fillStyle = c.muted;
      pen.fillText(phase.name, x + (n === 0 ? -4 : 4), layout.height - 8);
    });
    if (run.moment !== null) {
      const x = this.x(run.moment);
      pen.fillStyle = c.proof;
      pen.fillRect(x - 1, OVERVIEW + AXIS, 2, layout.height);
    }
  }

  /** Draws the witness and the selection on top of everything else. */
  highlights() {
    const { run, pen, layout, colours: c } = this;
    for (const [row, letter] of this.letters) {
      const rows = run.rowsOf[run.lane[row]],
        n = run.place[row];
      const top = layout.tops.get(run.lane[row]) + 2,
        height = layout.lane - 4;
      const left = this.x(run.start[row]),
        right = this.x(this.until(rows, n));
      if (right < GUTTER - 8 || left > this.width + 8) continue;
      this.bar(rows, n, top, height);
      const shown = Math.max(left, GUTTER - 6),
        width = Math.max(3, Math.min(right, this.width + 6) - shown);
      pen.strokeStyle = c.proof;
      pen.lineWidth = 3;
      pen.strokeRect(shown, top, width, height);
      this.font(Math.min(11, height - 2), "700", c.mono);
      const letters = pen.measureText(letter).width + 7;
      // A label on the next bar would seem to describe that operation.
      const free = (n + 1 < rows.length ? this.x(run.start[rows[n + 1]]) : Infinity) - right - 3;
      const inside = width > letters + 12 || free < letters;
      const badge = inside ? Math.max(shown + Math.min(0, (width - letters) / 2), GUTTER) : right + 3;
      pen.fillStyle = c.badge;
      pen.fillRect(badge, top, letters, height);
      pen.fillStyle = c["proof-ink"];
      pen.textAlign = "left";
      pen.fillText(letter, badge + 3.5, top + height / 2 + 0.5);
      this.font(Math.min(11, height - 2), "600", c.mono);
      const text = run.short(row);
      if (inside && width - letters > 40)
        this.write(
          text,
          badge + letters + 4,
          top + height / 2 + 0.5,
          width - letters - 8,
          run.outcome[row] === 0 ? c["ok-ink"] : c.ink,
          run.outcome[row] === 2 ? c["info-ground"] : null,
        );
      else if (free - letters > 26)
        this.write(
          text,
          (inside ? right : badge + letters) + 4,
          top + height / 2 + 0.5,
          Math.min(160, free - letters - 4, GUTTER + this.plot - right - letters - 8),
          c.ink,
          c.panel,
        );
    }
    if (this.range) {
      const [left, right] = this.range.map((time) => this.x(time));
      pen.fillStyle = c.link;
      pen.globalAlpha = 0.14;
      pen.fillRect(left, OVERVIEW + AXIS, right - left, layout.height);
      pen.globalAlpha = 1;
      for (const x of [left, right]) pen.fillRect(x - 0.75, OVERVIEW, 1.5, layout.height);
    }
    if (this.selected >= 0) {
      const row = this.selected,
        rows = run.rowsOf[run.lane[row]],
        n = run.place[row];
      const left = this.x(run.start[row]),
        right = Math.max(left + 3, this.x(this.until(rows, n)));
      pen.strokeStyle = c.ink;
      pen.lineWidth = 1.5;
      pen.setLineDash([4, 2]);
      pen.strokeRect(left - 3, layout.tops.get(run.lane[row]) - 0.5, right - left + 6, layout.lane + 1);
      pen.setLineDash([]);
    }
  }

  names() {
    const { pen, run, layout, colours: c } = this;
    pen.strokeStyle = c.line;
    pen.lineWidth = 1;
    pen.beginPath();
    pen.moveTo(GUTTER - 0.5, 0);
    pen.lineTo(GUTTER - 0.5, layout.height);
    pen.stroke();
    this.font(11);
    const name = (text, y, ink = c.muted) => this.write(text, 8, y, GUTTER - 16, ink, null);
    name("seconds", OVERVIEW + AXIS / 2);
    layout.kinds.forEach((row, n) => {
      if (n === 0 || layout.kinds[n - 1].kind !== row.kind) name(row.kind, row.y + FAULT / 2);
    });
    if (this.decades) {
      name("latency (log)", layout.latencyTop + LATENCY / 2, c.ink);
      pen.textAlign = "right";
      pen.fillStyle = c.muted;
      this.decades.forEach((decade, n) =>
        pen.fillText(`${Number(`1e${decade + 3}`)} ms`, GUTTER - 4, layout.latencyTop + (n ? 4 : LATENCY - 4)),
      );
    }
    if (layout.lane >= 12) layout.tops.forEach((top, n) => name(run.laneNames[n], top + layout.lane / 2, c.ink));
    if (run.values.has(this.valued))
      name(
        this.valued ? `model, key ${run.values.get(this.valued).label}` : "model's value",
        layout.valueTop + 0.5 * NODE,
        c.ink,
      );
    run.nodes.forEach((node, n) => name(node.name, layout.nodeTop + (n + 0.5) * NODE, c.ink));
  }

  /** Returns the operation at a point, or -1. */
  operationAt(x, y) {
    const { run } = this;
    const rows = run.rowsOf[this.laneAt(y)];
    if (!rows || x < GUTTER) return -1;
    const at = firstAt(rows, run.start, this.time(x));
    let best = -1,
      nearest = 5;
    for (const place of [at - 1, at, at + 1]) {
      if (place < 0 || place >= rows.length) continue;
      const left = this.x(run.start[rows[place]]),
        right = Math.max(left + 2, this.x(this.until(rows, place)));
      const distance = Math.max(left - x, x - right, 0);
      if (distance < nearest) {
        nearest = distance;
        best = rows[place];
      }
    }
    return best;
  }

  /** Returns the tooltip for a point. */
  wordsAt(x, y) {
    const { run, layout } = this;
    const row = this.operationAt(x, y);
    const span = (from, to) => `${from.toFixed(3)}..${Number.isNaN(to) ? "never" : to.toFixed(3)} s`;
    if (row >= 0)
      return `#${run.index[row]} ${run.client(row)} ${run.long(row)} · ${["ok", "fail", "info"][run.outcome[row]]} · ${span(run.start[row], run.finish[row])}`;
    const time = this.time(x);
    if (x < GUTTER) return run.laneTitles[this.laneAt(y)] ?? "";
    for (const kind of layout.kinds) {
      if (y < kind.y || y >= kind.y + FAULT) continue;
      const fault = kind.faults.find((candidate) => candidate.from <= time && time <= candidate.to);
      return fault ? `${fault.kind} ${fault.text} · ${span(fault.from, fault.to)}` : "";
    }
    const node = run.nodes[Math.floor((y - layout.nodeTop) / NODE)];
    const logs = node?.logs.filter((log) => Math.abs(this.x(log.at) - x) <= 2) ?? [];
    if (logs.length)
      return logs
        .slice(-8)
        .map((log) => log.text)
        .join("\n");
    const band = node?.bands.find((candidate) => candidate.from <= time && time < candidate.to);
    return band ? `${band.state}${band.epoch ? `, ${band.epoch}` : ""} · ${span(band.from, band.to)}` : "";
  }
}
