// Who changed what? Each change can be undone from here.

import { useData } from './api.js';
import { act, undo } from './dialog.js';
import { diffTable } from './diff.js';
import { name, nothing, t } from './el.js';
import { when } from './format.js';
import { useRef, useState } from './lib/hooks.js';
import { loaded, useChoice } from './parts.js';

const PAGE = 20;
const KINDS = { All: 'all', Configuration: 'config', Customers: 'customers' };

/** The history has no diff for silences, marks and planned events, nor for their undoing. */
const WITHOUT_DIFF = ['silence', 'unsilence', 'mark wrong', 'unmark', 'announce', 'cancel', 'revert'];

export const useChanges = (only = 'all', limit = PAGE) => useData('changes', `only=${only}&limit=${limit}`);

export function Changes() {
  const [only, choice] = useChoice('Kind', KINDS);
  const [limit, setLimit] = useState(PAGE);
  const reading = useChanges(only, limit);

  // The shorter list stays while the longer one loads, or the page would scroll to the top.
  const shown = useRef({ only, limit, reading });
  if (reading.value || reading.error || shown.current.only !== only) shown.current = { only, limit, reading };
  const content = loaded(shown.current.reading, changes => [
    list(changes, true),
    changes.length === shown.current.limit && t('button', { onClick: () => setLimit(limit * 3) }, 'Show older changes'),
  ]);
  return t('div.inner.reading', t('h1', 'Changes'), t('div.tools', choice), content);
}

export const LatestChanges = () => loaded(useChanges(), changes => list(changes.slice(0, 3), false));

/** @type {(changes: Change[], detailed: boolean) => import('./el.js').Child} */
const list = (changes, detailed) => {
  const rows = changes.map(c =>
    t(
      'li',
      { key: c.id ?? c.time },
      when(c.time),
      t('div', t('p', headline(c)), detailed && details(c)),
      undoButton(c),
    ),
  );
  return rows.length ? t('ul.changes', rows) : nothing('No changes yet.');
};

/** A reload has no id, and a revoked API key stays revoked. @param {Change} c */
function undoButton(c) {
  const undoable = (!!c.diff?.length || WITHOUT_DIFF.includes(c.action)) && c.action !== 'revoke api-key';
  return !!c.id && undoable && act(undo(c.id, headline(c), c.diff ?? []));
}

/** @param {Change} c */
const headline = c => [
  t('strong', c.action),
  c.result === 'done' ? c.detail && [' ', name(c.detail)] : t('strong.failed', ' failed'),
  t('span.per', ' by ', name(c.who), c.node && c.node !== c.who && ` on ${c.node}`, !!c.id && `, change ${c.id}`),
];

/** @param {Change} change */
const details = ({ result, detail, note, diff }) => [
  result !== 'done' && t('p.fault', detail),
  note && t('p', t('q', note)),
  diff && diffTable(diff),
];
