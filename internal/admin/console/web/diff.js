import { t } from './el.js';
import { dateTime } from './format.js';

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
      t('td.why', show(d.path, d.old)),
      t('td', t(d.new == null ? 'span' : 'strong', show(d.path, d.new))),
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
