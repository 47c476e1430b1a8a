// The fleet's usage over hours or days, from the usage store.

import { useData } from './api.js';
import { t } from './el.js';
import { dateTime, dayAfter, ms, num, shortDay, today } from './format.js';
import { h } from './lib/preact.js';
import { loaded } from './parts.js';
import { Strips } from './strips.js';

/** @typedef {{by: 'hour' | 'day', steps: number}} Range */

const STEP_MS = { hour: 3600e3, day: 86400e3 };

/** @type {Range} */
export const MONTH = { by: 'day', steps: 31 };
/** @type {Range} */
export const DAY = { by: 'hour', steps: 24 };
/** @type {Record<string, Range>} */
export const RANGES = { '31 days': MONTH, '7 days': { by: 'hour', steps: 168 }, '24 hours': DAY };

/**
 * Returns the query for a range that ends now. Days are those of usage.timezone.
 * @type {(range: Range, where?: Record<string, string>) => string | null}
 */
export const usePeriod = ({ by, steps }, where = {}) => {
  const zone = useData('config').value?.usage.timezone;
  if (!zone) return null;
  const hour = (/** @type {number} */ n) =>
    new Date((Math.floor(Date.now() / STEP_MS.hour) + n) * STEP_MS.hour).toISOString().replace('.000', '');
  const step = by === 'day' ? (/** @type {number} */ n) => dayAfter(today(zone), n) : hour;
  const filters = Object.entries(where).map(([id, value]) => [`where.${id}`, value]);
  return `${new URLSearchParams([['from', step(1 - steps)], ['to', step(1)], ...filters])}`;
};

/** @param {{range: Range, where?: Record<string, string>, brief?: boolean}} props */
export function UsageChart({ range, where, brief }) {
  const period = usePeriod(range, where);
  return loaded(useData('usage', period && `${period}&by=${range.by}`), report => {
    const stepMs = STEP_MS[range.by];
    // A day is counted by its date, because days differ in length.
    const start = (/** @type {string} */ time) => Date.parse(range.by === 'day' ? time.slice(0, 10) : time);
    const first = start(report.from);
    const rows = new Map(report.rows.map(row => [start(row[range.by]), row]));
    const whole = Math.round((start(report.to) - first) / stepMs);
    const length = range.by === 'day' ? whole : Math.min(whole, Math.ceil((Date.now() - first) / stepMs));
    const steps = Array.from({ length }, (_, i) => rows.get(first + i * stepMs));
    const sum = (/** @type {Measure} */ id) => report.rows.reduce((total, row) => total + row[id], 0);
    /** @type {(label: string, kind: string, id: Measure) => import('./strips.js').Signal} */
    const counted = (label, kind, id) => ({
      label,
      kind,
      values: steps.map(row => row?.[id] ?? 0),
      overall: sum(id),
      format: num,
    });
    const latency = steps.map(row => (row?.requests ? row.duration_ms / row.requests : null));
    const signals = [counted('Admitted', 'served', 'requests'), counted('Not admitted', 'limited', 'refused')];
    if (!brief || sum('errors')) signals.push(counted('Server errors', 'failed', 'errors'));
    if (!brief)
      signals.push({
        label: 'Mean latency',
        kind: 'plain',
        values: latency,
        overall: sum('duration_ms') / sum('requests'),
        format: ms,
      });
    return [
      h(Strips, {
        signals,
        stepMs,
        until: first + (steps.length - 1) * stepMs,
        label: range.by === 'day' ? shortDay : dateTime,
        bars: true,
        row: 66,
      }),
      !report.complete &&
        t(
          'p.limited',
          'Some usage for this period may be missing. ',
          t('a', { href: '#/usage' }, 'View usage gaps'),
          '.',
        ),
    ];
  });
}
