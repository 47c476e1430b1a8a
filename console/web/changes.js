import { useData } from './api.js';
import { name, nothing, t } from './el.js';
import { when } from './format.js';
import { loaded } from './parts.js';

const DIFF_ROWS = 8;

/** @param {unknown} value */
const show = value => (value == null ? 'unset' : typeof value === 'string' ? value : JSON.stringify(value, null, 1));

export const useChanges = () => useData('changes', 'limit=20');

/** Lists who changed what. @param {{brief: boolean}} props */
export function Changes({ brief }) {
  return loaded(useChanges(), changes => {
    const rows = (brief ? changes.slice(0, 3) : changes).map(c =>
      t('li', t('time', { dateTime: c.time, title: c.time }, when(c.time)), t('div', headline(c), !brief && details(c))),
    );
    return rows.length ? t('ul.changes', rows) : nothing('No changes yet.');
  });
}

/** @param {Change} c */
const headline = c =>
  t(
    'p',
    t('strong', c.action),
    c.result === 'done' ? c.detail && [' ', name(c.detail)] : t('strong.failed', ' failed'),
    t('span.per', ' by ', name(c.who), c.node && c.node !== c.who && ` on ${c.node}`),
  );

/** @param {Change} change */
const details = ({ result, detail, note, diff = [] }) => [
  result !== 'done' && t('p.fault', detail),
  note && t('p', t('q', note)),
  diff.slice(0, DIFF_ROWS).map(d => t('p.why', t('code', d.path), `: ${show(d.old)} → ${show(d.new)}`)),
  diff.length > DIFF_ROWS && t('p.why', `and ${diff.length - DIFF_ROWS} more`),
];
