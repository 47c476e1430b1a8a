// Numbers, units and times. A dash means unknown, and 0 means zero.
import { t } from './el.js';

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

/** Writes every digit, for balances and billed units. @type {Format} */
export const exact = x => (x == null ? '–' : whole.format(x));

/** Turns a regular plural, such as "queries" or "bytes out", into its singular. @param {string} noun */
export const singular = noun =>
  noun
    .replace(/^bytes /, 'byte ')
    .replace(/ries$/, 'ry')
    .replace(/(?<=ss|ch|sh|x)es$|(?<=.[^s])s$/, '');

/** @param {number} limit */
export const amount = limit => (limit < 0 ? 'unlimited' : num(limit));

/** @type {(x: number | null | undefined, suffix: string) => string} */
const unit = (x, suffix) => (Number.isFinite(x) ? num(x) + suffix.replace(' ', '\u00a0') : '–');

/** @type {Format} */
export const percent = x => unit(x && x * 100, '%');

/** @type {Format} */
export const perSecond = x => unit(x, '/s');

/** @type {Format} */
export const ms = x => (x && x >= 1000 ? unit(x / 1000, ' s') : unit(x || null, ' ms'));

/** @type {Format} */
export const byteRate = x => (x && x >= 2 ** 20 ? unit(x / 2 ** 20, ' MiB/s') : unit(x && x / 1024, ' KiB/s'));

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

/** @param {string | number} time */
export const dateTime = time => {
  const date = new Date(time);
  const year = date.getFullYear() === new Date().getFullYear() ? undefined : 'numeric';
  return `${date.toLocaleDateString('en', { month: 'short', day: 'numeric', year })}, ${clock(time).slice(0, 5)}`;
};

/** Writes a time's date as the gateway has it, in usage.timezone. @param {string} time */
export const day = time =>
  new Date(time.slice(0, 10)).toLocaleDateString('en', { dateStyle: 'medium', timeZone: 'UTC' });

/** Writes when something begins or ends, in the zone that decides it. @type {(time: string | number, zone?: string) => string} */
export const zoned = (time, zone) => {
  const wall = new Date(time).toLocaleString('en', {
    dateStyle: 'medium',
    timeStyle: 'short',
    hourCycle: 'h23',
    timeZone: zone,
  });
  return zone ? `${wall} ${zone}` : wall;
};

/** Labels a day in a chart. @param {number} time its midnight in UTC */
export const shortDay = time =>
  new Date(time).toLocaleDateString('en', { month: 'short', day: 'numeric', timeZone: 'UTC' });

/** @param {string} month such as 2026-12 */
export const monthName = month =>
  new Date(month).toLocaleDateString('en', { month: 'long', year: 'numeric', timeZone: 'UTC' });

/** Adds the date beyond 20 hours from now. @param {string} time */
export const when = (time, withSeconds = true) => {
  const near =
    Math.abs(Date.now() - Date.parse(time)) < 20 * 3600e3 &&
    (Date.parse(time) < Date.now() || new Date(time).getDate() === new Date().getDate());
  return t('time', { dateTime: time, title: time }, near ? clock(time).slice(0, withSeconds ? 8 : 5) : dateTime(time));
};

/** Returns the date in a time zone, such as 2027-02-01. @param {string} [zone] */
export const today = zone => new Date().toLocaleDateString('sv', { timeZone: zone === 'Local' ? undefined : zone });

/** @type {(date: string, days: number) => string} */
export const dayAfter = (date, days) => new Date(Date.parse(date) + days * 86400e3).toISOString().slice(0, 10);

/** @param {string} text */
export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1).replace(/\.?$/, '.');

/** @type {Record<string, number>} */
const SECONDS = { ms: 0.001, s: 1, m: 60, h: 3600, d: 86400 };
/** @type {Record<number, string>} */
const WINDOWS = { 1: '/s', 60: '/min', 3600: '/h' };

/** Reads a window such as 1m30s. */
export const seconds = (window = '') =>
  [...window.matchAll(/([\d.]+)(ms|s|m|h|d)/g)].reduce((sum, [, x, u]) => sum + Number(x) * SECONDS[u], 0);

/** Writes millionths as a decimal with two to six places. @param {number} units */
export const decimal = units => (units / 1e6).toFixed(6).replace(/0{1,4}$/, '');

/**
 * Units of a quota that charges prices are millionths of its currency.
 * @type {(units?: number, currency?: string, format?: Format) => string}
 */
export const worth = (units, currency, format = exact) =>
  currency && units != null ? `${decimal(units)} ${currency}` : format(units);

/**
 * Writes an amount in a limit's unit: 100/s, 4 concurrent, 50M per month.
 * @param {Omit<Limit, 'algorithm' | 'mode'> & {algorithm?: string, currency?: string}} limit
 */
export function allowance(limit, amount = limit.limit, format = num) {
  if (amount === 'unlimited' || amount === -1) return 'unlimited';
  if (typeof amount === 'string') return `${amount} of ${limit.parent}`;
  if (limit.algorithm === 'concurrency' || !limit.window) return `${num(amount)} concurrent`;
  if (limit.distinct) {
    const period = limit.window === 'never' ? 'in total' : `per ${limit.window}`;
    return `${num(amount)} different values of ${limit.distinct} ${period}`;
  }
  if (limit.window === 'never') return `${worth(amount, limit.currency, format)} in total`;
  return worth(amount, limit.currency, format) + (WINDOWS[seconds(limit.window)] ?? ` per ${limit.window}`);
}
