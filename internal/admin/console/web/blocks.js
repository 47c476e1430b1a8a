// Who is shut out, and until when?

import { useData } from './api.js';
import { act } from './dialog.js';
import { name, nothing, path, t } from './el.js';
import { sentence, when } from './format.js';
import { blockAny } from './keyactions.js';
import { heading, loaded, useSearch } from './parts.js';

const ROWS = 20;

export function Blocks() {
  const search = useSearch('Blocked value or note');
  const config = useData('config').value;
  const dimensions = new Set([
    'ip',
    ...(config?.dimensions ?? []).map(d => d.name),
    ...(config?.plans?.length ? ['customer', 'key_id'] : []),
  ]);
  const list = loaded(useData('blocks'), blocks => {
    const found = blocks.filter(b => search.matches(`${b.value} ${b.note ?? ''}`));
    return [
      (blocks.length > ROWS || search.text) && t('div.tools', search.field),
      found.length
        ? t('ul.keys.blocks', found.slice(0, ROWS).map(row))
        : nothing(blocks.length ? 'No matching blocks.' : 'No clients are blocked.'),
      found.length > ROWS && t('p.why', `and ${found.length - ROWS} more`),
    ];
  });
  return t('section', heading('Blocks', act({ ...blockAny([...dimensions]), label: 'Add block' })), list);
}

/** @param {Block} b */
const row = b =>
  t(
    'li',
    { key: b.id },
    t(
      'div.line',
      t('span.grow', name(`${b.dimension} ${b.value}`, 'key')),
      t('span.by', b.until ? ['until ', when(b.until)] : 'no expiry'),
      act(unblock(b)),
    ),
    t('p.why', 'By ', name(b.who), ', ', when(b.since), b.note && [': ', t('q', b.note)]),
    b.problem && t('p.failed', sentence(b.problem)),
  );

/** @type {(b: Block) => import('./dialog.js').Action} */
export const unblock = b => ({
  label: 'Unblock',
  title: `Unblock ${b.dimension} ${b.value}`,
  stake: 'Requests from this client will be allowed again, subject to the usual limits.',
  request: () => ['DELETE', path`blocks/${b.id}`],
  done: `${b.value} is no longer blocked.`,
});
