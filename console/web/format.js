// Numbers, units and times. A dash means unknown, and 0 means zero.
const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

/** @typedef {(x?: number | null) => string} Format */

/** @type {Format} */
export const num = x => {
  if (x == null || !Number.isFinite(x)) return '–';
  if (x >= 1e5) return compact.format(x);
  if (x > 0 && x < 0.05) return '<0.1';
  return x < 10 ? String(+x.toFixed(1)) : whole.format(x);
};

/** @type {(x: number | null | undefined, suffix: string) => string} */
const unit = (x, suffix) => (Number.isFinite(x) ? num(x) + suffix.replace(' ', '\u00a0') : '–');

/** @type {Format} */
export const percent = x => unit(x && x * 100, ' %');

/** @type {Format} */
export const perSecond = x => unit(x, '/s');

/** @type {Format} */
export const ms = x => (x && x >= 1000 ? unit(x / 1000, ' s') : unit(x || null, ' ms'));

/** @type {(n: number, noun: string) => string} */
export const count = (n, noun) => `${num(n)} ${noun}${n === 1 ? '' : 's'}`;

/** @param {number} millis */
export function span(millis) {
  const s = Math.max(1, Math.round(millis / 1000));
  if (s < 90) return unit(s, ' s');
  if (s < 90 * 60) return unit(Math.round(s / 60), ' min');
  return s < 48 * 3600 ? unit(s / 3600, ' h') : unit(Math.round(s / 86400), ' days');
}

/** @param {string} time */
export const age = time => span(Date.now() - Date.parse(time));

/** @param {string | number} time */
export const clock = time => new Date(time).toTimeString().slice(0, 8);

/** Adds the date after 20 hours. @param {string} time */
export const when = time =>
  Date.now() - Date.parse(time) < 20 * 3600e3 ? clock(time) : `${new Date(time).toDateString().slice(4, 10)}, ${clock(time).slice(0, 5)}`;

/** @param {string} text */
export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1).replace(/\.?$/, '.');

/** @type {Record<string, number>} */
const SECONDS = { ms: 0.001, s: 1, m: 60, h: 3600 };
/** @type {Record<number, string>} */
const WINDOWS = { 1: '/s', 60: '/min', 3600: '/h' };

/** Reads a window such as 1m30s. */
export const seconds = (window = '') => [...window.matchAll(/([\d.]+)(ms|s|m|h)/g)].reduce((sum, [, x, u]) => sum + Number(x) * SECONDS[u], 0);

/** Writes an amount in a limit's unit: 100/s, 4 at once, 50M per month. @param {Limit} limit */
export function allowance(limit, amount = limit.limit) {
  if (amount === 'unlimited' || amount === -1) return 'unlimited';
  if (typeof amount === 'string') return `${amount} of ${limit.parent}`;
  if (limit.algorithm === 'concurrency') return `${num(amount)} at once`;
  return num(amount) + (WINDOWS[seconds(limit.window)] ?? ` per ${limit.window}`);
}
