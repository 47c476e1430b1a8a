// Signals above each other on one time axis, with changes marked across all of them.

import { t } from './el.js';
import { clock } from './format.js';
import { useLayoutEffect, useRef, useState } from './lib/hooks.js';

/**
 * @typedef {object} Signal
 * @property {string} label
 * @property {string} kind
 * @property {Series} values
 * @property {import('./format.js').Format} format
 * @property {number} [overall] what its label shows until a step is selected; the default is the last step
 * @property {(Usual | undefined)[]} [usual] a band to draw it against
 */
/** @typedef {{time: string, text: string, bad: boolean}} Mark */
/** @typedef {Mark & {x: number, from: number, to: number, left: boolean, row: number}} Placed */

const LINE = 14;

/**
 * The pointer and the arrow keys select the step that the numbers show. `until` is the time of the last one.
 * @param {{signals: Signal[], stepMs: number, until: number, marks?: Mark[], label?: (time: number) => string,
 *   bars?: boolean, row?: number}} props
 */
export function Strips({ signals, stepMs, until, marks = [], label = clock, bars = false, row = 50 }) {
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
  const height = signals.length * row;
  const inset = bars ? width / (last + 1) / 2 : 0; // a bar stands on both sides of its step
  const x = (/** @type {number} */ step) => inset + (step / last) * (width - 2 * inset);
  const time = (/** @type {number} */ step) => label(until - (last - step) * stepMs);
  const select = (/** @type {number} */ step) => setCursor(Math.max(0, Math.min(last, Math.round(step))));
  const point = (/** @type {PointerEvent} */ e) => select(((e.offsetX - inset) / (width - 2 * inset)) * last);
  const placed = place(marks, width, mark => x(last - (until - Date.parse(mark.time)) / stepMs));
  const top = Math.max(0, ...placed.map(mark => (mark.row + 1) * LINE + 2));
  const ticks = cursor !== null ? [at] : width < 320 ? [0, last] : [0, Math.round(last / 2), last];
  const anchor = (/** @type {number} */ step) => (x(step) < 50 ? 'start' : x(step) > width - 50 ? 'end' : 'middle');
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
    placed.map(m => t('path.mark', { d: markLine(m, placed, { top, row, strips: signals.length }) })),
    signals.map((signal, i) => strip(signal, { top: i * row, height: row, width, x, bar: 2 * inset })),
    ticks.map(step => t('text', { x: x(step), y: height + LINE, 'text-anchor': anchor(step) }, time(step))),
    placed.map(m =>
      t(
        'text.mark',
        {
          class: m.bad && 'bad',
          x: m.x + (m.left ? -5 : 5),
          y: m.row * LINE - top + 11,
          'text-anchor': m.left ? 'end' : 'start',
        },
        m.text,
      ),
    ),
    cursor !== null && t('path.cursor', { d: `M${x(at)} 0V${height}` }),
  );
  const labels = signals.map(s => {
    const usual = s.usual && [
      t('span.strip-name', 'Usual'),
      t('strong', s.format(s.usual[cursor ?? s.values.lastIndexOf(s.overall ?? null)]?.value)),
    ];
    return t(
      'div',
      t('span.strip-name', s.label),
      t('strong', s.format(cursor === null ? (s.overall ?? s.values[last]) : s.values[at])),
      usual,
    );
  });
  return t(
    'div.strips',
    { style: { '--row': `${row}px`, '--top': `${top}px` } },
    t('div.strip-labels', labels),
    t('div.strip-plot', slider, plot),
  );
}

/** The room that a strip's scale takes at its left edge. */
const SCALE_WIDTH = 56;

/**
 * Draws a mark's line from its text to the axis, with gaps where it would cross other text.
 * @type {(mark: Placed, all: Placed[], frame: {top: number, row: number, strips: number}) => string}
 */
const markLine = (mark, all, { top, row, strips }) => {
  const covers = (/** @type {Placed} */ other) => other !== mark && other.from - 2 < mark.x && mark.x < other.to + 2;
  let d = '';
  for (let line = mark.row; line * LINE + 2 < top; line++) {
    if (!all.some(other => other.text && other.row === line && covers(other)))
      d += `M${mark.x} ${line * LINE + 2 - top}v${LINE}`;
  }
  if (mark.x > SCALE_WIDTH) return `${d}M${mark.x} 0V${strips * row}`;
  for (let i = 0; i < strips; i++) d += `M${mark.x} ${i * row + LINE}V${(i + 1) * row}`;
  return d;
};

/** @typedef {{top: number, height: number, width: number, x: (step: number) => number, bar: number}} Frame */

/**
 * Draws one signal at its own scale. Unknown values leave gaps.
 * @type {(signal: Signal, frame: Frame) => import('./el.js').Child}
 */
const strip = ({ values, kind, format, usual }, { top, height, width, x, bar }) => {
  const peak = Math.max(10, ...values.map(Number), ...(usual ?? []).map(u => u?.high ?? 0));
  const magnitude = 10 ** Math.floor(Math.log10(peak));
  const max = Math.ceil(peak / magnitude) * magnitude;
  const bottom = top + height - 1;
  const y = (/** @type {number} */ value) => bottom - (value / max) * (height - LINE - (bar ? 6 : 0));
  /** @type {(series: (number | null | undefined)[]) => string} */
  const line = series =>
    series
      .map((v, i) => (v == null ? '' : series[i - 1] == null ? `M${x(i)} ${y(v)}h-1` : `L${x(i)} ${y(v)}`))
      .join('');
  /**
   * Fills what lies between two series.
   * @type {(high: (number | null | undefined)[], low: (step: number) => number) => string}
   */
  const area = (high, low) =>
    high
      .map((v, i) =>
        v == null || high[i - 1] == null
          ? ''
          : `M${x(i - 1)} ${y(low(i - 1))}V${y(Number(high[i - 1]))}L${x(i)} ${y(v)}V${y(low(i))}Z`,
      )
      .join('');
  const column = (/** @type {number | null} */ v, /** @type {number} */ i) =>
    v ? `M${x(i) - 0.4 * bar} ${bottom}V${Math.min(bottom - 1, y(v))}h${0.8 * bar}V${bottom}Z` : '';
  const band = usual && [
    t('path.band', {
      d: area(
        usual.map(u => u?.high),
        i => usual[i]?.low ?? 0,
      ),
    }),
    t('path.usual', { d: line(usual.map(u => u?.value)) }),
  ];
  return t(
    'g',
    { class: values.some(Boolean) ? kind : 'plain' },
    bar
      ? t('path.bars', { d: values.map(column).join('') })
      : [band ?? t('path.area', { d: area(values, () => 0) }), t('path.line', { d: line(values) })],
    t('path.base', { d: `M0 ${bottom + 0.5}H${width}` }),
    t('text', { x: 0, y: top + (bar ? 16 : 11) }, format(max)),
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
    return { ...mark, x, from, to: from + length, left, row: Math.max(0, row), text: row < 0 ? '' : mark.text };
  });
}
