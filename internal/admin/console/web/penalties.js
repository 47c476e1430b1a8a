// Which keys are refused for having exceeded a limit, and until when?

import { useData } from './api.js';
import { act } from './dialog.js';
import { href, name, nothing, path, t } from './el.js';
import { dateTime, num, when } from './format.js';
import { heading, loaded, useSearch, useSettled } from './parts.js';

const ROWS = 20;

export function Penalties() {
  const search = useSearch('Key under a penalty');
  const query = new URLSearchParams({ limit: String(ROWS), search: useSettled(search.text.trim()) });
  const reading = useData('penalties', String(query));
  const list = loaded(reading, ({ penalties, total }) => [
    total
      ? t('ul.keys.penalties', penalties.map(row))
      : nothing(search.text ? 'No matching penalties.' : 'No keys are under a penalty.'),
    total > penalties.length && t('p.why', `and ${num(total - penalties.length)} more`),
  ]);
  const isSearchable = (reading.value?.total ?? 0) > ROWS || search.text;
  return t('section', heading('Penalties'), isSearchable && t('div.tools', search.field), list);
}

/** @param {Penalty} p */
const row = p =>
  t(
    'li',
    { key: `${p.policy} ${p.gateway} ${p.key}` },
    t('div.line', t('span.grow', name(p.key, 'key')), t('span.by', 'until ', when(p.until)), act(lift(p))),
    t(
      'p.why',
      'Exceeded ',
      t('a', { href: href('limits', p.policy) }, name(p.policy)),
      p.strikes > 1 && ` ${p.strikes} times in a row`,
      p.gateway && [' on ', name(p.gateway)],
      p.mode === 'shadow' && '. The policy is in shadow mode, so the key is not limited',
      '.',
    ),
  );

/** @type {(p: Penalty) => import('./dialog.js').Action} */
const lift = p => ({
  label: 'Lift',
  title: `Lift the penalty of ${p.key}`,
  stake: `This ends the penalty on all gateways, and resets the key’s counter for ${p.policy} unless that is a quota.`,
  diff: [{ path: 'until', old: dateTime(p.until), new: 'now' }],
  request: () => ['DELETE', path`penalties/${p.key}?policy=${p.policy}`],
  final: 'The key’s earlier penalties will be forgotten.',
  done: `The penalty of ${p.key} was lifted.`,
});
