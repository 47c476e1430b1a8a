import { useCurrencies, useZone } from './api.js';
import { t } from './el.js';
import { dateTime, worth, zoned } from './format.js';
import { h } from './lib/preact.js';

const MOST_ROWS = 6;

/** The gateway draws these ids anew for the change itself, so a preview leaves them out. */
const DRAWN_ID = /^(api-keys|silences)\.\w+/;

/** The path of what a block names. */
const BLOCK = /^blocks\.\w+$/;

/** @type {(path: string, value: unknown) => string} */
const show = (path, value) => {
  if (value == null) return 'unset';
  if (value === '') return 'none';
  if (value === -1 && path.endsWith('.limit')) return 'unlimited';
  if (typeof value === 'number') return value.toLocaleString('en', { maximumFractionDigits: 20 });
  if (typeof value !== 'string') return JSON.stringify(value);
  return /\.(until|expires|revoked)$/.test(path) && Date.parse(value) ? dateTime(value) : value;
};

/** The dates that usage.timezone decides. */
const ZONED = /^(customers|api-keys|top-ups)\..*\.(until|expires|revoked|from|created)$/;

/** The path of a policy's or a customer's limit, with the policy's name. */
const AMOUNT = /^(?:policies|customers\..*\.limits)\.(.+)\.(?:limit|burst)$/;

/** @param {{time: string}} props */
const Zoned = ({ time }) => zoned(time, useZone());

/** @param {{units: number, policy: string}} props */
const Amount = ({ units, policy }) => worth(units, useCurrencies()(policy));

/**
 * Shows a customer's dates in the gateway's zone, and money in its currency.
 * @type {(path: string, value: unknown, diff: Difference[]) => import('./el.js').Child}
 */
const cell = (path, value, diff) => {
  if (typeof value === 'string' && ZONED.test(path) && Date.parse(value)) return h(Zoned, { time: value });
  const topUp = path.endsWith('.units') && diff.find(d => d.path === path.replace(/units$/, 'policy'));
  const policy = topUp ? (topUp.new ?? topUp.old) : path.match(AMOUNT)?.[1];
  const isAmount = typeof value === 'number' && value >= 0 && typeof policy === 'string';
  return isAmount ? h(Amount, { units: value, policy }) : show(path, value);
};

/** Lets a line end after a dot or an underscore, instead of inside a word. @param {string} path */
const breakable = path => path.split(/(?<=[._])/).map(part => [part, t('wbr')]);

/** Returns the steps that all paths begin with, short of the last. @param {string[]} paths */
function commonStart(paths) {
  const steps = paths[0]?.split('.').slice(0, -1) ?? [];
  while (steps.length && !paths.every(path => path.startsWith(`${steps.join('.')}.`))) steps.pop();
  return steps.join('.');
}

/**
 * Draws old and new values. A preview has them all.
 * @type {(diff: Difference[], preview?: boolean) => import('./el.js').Child}
 */
export const diffTable = (diff, preview) => {
  const telling = diff.filter(d => !/^customers\..*\.limits\..*\.policy$/.test(d.path)); // the path has the policy too
  const shown = preview ? telling : telling.slice(0, MOST_ROWS);
  const paths = shown.map(d =>
    (preview && d.old == null ? d.path.replace(DRAWN_ID, '$1') : d.path).replace(BLOCK, '$&.client'),
  );
  const start = commonStart(paths);
  const rows = shown.map((d, i) =>
    t(
      'tr',
      t('th', t('code', breakable(paths[i].slice(start.length && start.length + 1)))),
      t('td.why', cell(d.path, d.old, diff)),
      t('td', t(d.new == null ? 'span' : 'strong', cell(d.path, d.new, diff))),
    ),
  );
  return [
    t(
      'table.rows.diff',
      start && t('caption', t('code', breakable(start))),
      t('thead', t('tr', t('th', 'Setting'), t('th', 'Before'), t('th', 'After'))),
      t('tbody', rows),
    ),
    telling.length > shown.length && t('p.why', `and ${telling.length - shown.length} more`),
  ];
};
