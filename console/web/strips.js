// Signals above each other on one time axis, with changes marked across all of them.

import { t } from './el.js';
import { clock } from './format.js';
import { useLayoutEffect, useRef, useState } from './lib/hooks.js';

/** @typedef {{label: string, kind: string, values: Series, format: import('./format.js').Format}} Signal */
/** @typedef {{time: string, text: string, bad: boolean}} Mark */

const ROW = 50;
const LINE = 14;

/** The pointer and the arrow keys select the moment that the numbers show. @param {{signals: Signal[], stepMs: number, until: number, marks: Mark[]}} props */
export function Strips({ signals, stepMs, until, marks }) {
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  const [width, setWidth] = useState(200);
  const [cursor, setCursor] = useState(/** @type {number | null} */ (null));
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(Math.round(entry.contentRect.width)));
    if (ref.current) observer.observe(ref.current);
    return () => observer.disconnect();
  }, []);

  const last = signals[0].values.length - 1;
  const at = Math.min(cursor ?? last, last);
  const height = signals.length * ROW;
  const time = (/** @type {number} */ step) => clock(until - (last - step) * stepMs);
  const select = (/** @type {number} */ step) => setCursor(Math.max(0, Math.min(last, Math.round(step))));
  const point = (/** @type {PointerEvent} */ e) => select((e.offsetX / width) * last);
  const placed = place(marks, width, mark => width * (1 - (until - Date.parse(mark.time)) / stepMs / last));
  const top = Math.max(0, ...placed.map(mark => (mark.row + 1) * LINE + 2));
  const ticks = cursor === null ? [0, 0.5, 1] : [at / last];
  /** @param {KeyboardEvent} e */
  function onKeyDown(e) {
    const to = { ArrowLeft: at - 1, ArrowRight: at + 1, PageUp: at - 12, PageDown: at + 12, Home: 0, End: last }[e.key];
    if (to === undefined) return;
    e.preventDefault();
    select(to);
  }
  const slider = {
    ref,
    tabIndex: 0,
    role: 'slider',
    'aria-label': 'Time',
    'aria-valuemax': last,
    'aria-valuenow': at,
    'aria-valuetext': `${time(at)}: ${signals.map(s => `${s.label} ${s.format(s.values[at])}`).join(', ')}`,
    onPointerMove: point,
    onPointerDown: point,
    onPointerLeave: () => setCursor(null),
    onBlur: () => setCursor(null),
    onKeyDown,
  };
  const plot = t(
    'svg',
    { width, height: top + height + 20, viewBox: `0 ${-top} ${width} ${top + height + 20}`, 'aria-hidden': true },
    placed.map(m => t('path.mark', { d: `M${m.x} ${m.row * LINE - top + 2}V${height}` })),
    signals.map((signal, row) => strip(signal, row, width)),
    ticks.map(f => t('text', { x: f * width, y: height + LINE, 'text-anchor': f < 0.1 ? 'start' : f > 0.9 ? 'end' : 'middle' }, time(f * last))),
    placed.map(m =>
      t('text.mark', { class: m.bad && 'bad', x: m.x + (m.left ? -5 : 5), y: m.row * LINE - top + 11, 'text-anchor': m.left ? 'end' : 'start' }, m.text),
    ),
    cursor !== null && t('path.cursor', { d: `M${(at / last) * width} 0V${height}` }),
  );
  const labels = signals.map(s => t('div', t('span.strip-name', s.label), t('strong', s.format(s.values[at]))));
  return t('div.strips', { style: { '--row': `${ROW}px`, '--top': `${top}px` } }, t('div.strip-labels', labels), t('div.strip-plot', slider, plot));
}

/** Draws one signal at its own scale. Unknown values leave gaps. @type {(signal: Signal, row: number, width: number) => import('./el.js').Child} */
const strip = ({ values, kind, format }, row, width) => {
  const peak = Math.max(10, ...values.map(Number));
  const magnitude = 10 ** Math.floor(Math.log10(peak));
  const max = Math.ceil(peak / magnitude) * magnitude;
  const bottom = (row + 1) * ROW - 1;
  let line = '';
  let area = '';
  values.forEach((value, i) => {
    if (value === null) return;
    const x = (i / (values.length - 1)) * width;
    const point = `${x} ${bottom - (value / max) * (ROW - LINE)}`;
    const starts = values[i - 1] == null;
    line += starts ? `M${point}h-1` : `L${point}`;
    area += `${starts ? `M${x} ${bottom}` : ''}L${point}${values[i + 1] == null ? `V${bottom}Z` : ''}`;
  });
  return t(
    'g',
    { class: values.some(Boolean) ? kind : 'plain' },
    t('path.area', { d: area }),
    t('path.line', { d: line }),
    t('path.base', { d: `M0 ${bottom + 0.5}H${width}` }),
    t('text', { x: 0, y: row * ROW + 11 }, format(max)),
  );
};

/**
 * Gives each mark the first of three rows with room for its text. Without room, only its line is drawn.
 * @param {Mark[]} marks
 * @param {number} width
 * @param {(mark: Mark) => number} position
 */
function place(marks, width, position) {
  /** @type {number[][][]} */
  const taken = [[], [], []];
  return marks.flatMap(mark => {
    const x = Math.min(width, position(mark));
    if (x < 0) return [];
    const length = mark.text.length * 6.2 + 10;
    const left = x + length > width;
    const from = left ? x - length : x;
    const row = taken.findIndex(spans => from >= 0 && spans.every(([a, b]) => from + length < a || from > b));
    taken[row]?.push([from, from + length]);
    return { ...mark, x, left, row: Math.max(0, row), text: row < 0 ? '' : mark.text };
  });
}
