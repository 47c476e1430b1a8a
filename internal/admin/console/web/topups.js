// A customer's top-ups: add one, list them, and take one back.

import { act } from './dialog.js';
import { name, path, t, table } from './el.js';
import { count, day, unitHint, worth } from './format.js';

/** @import { Action } from './dialog.js' */

/** The dialog proposes an ID, so that confirming twice adds once. @type {(c: CustomerSummary, l: Left) => Action} */
export const topUp = (c, l) => ({
  label: 'Top up',
  title: `Top up ${l.policy} for ${c.name}`,
  stake: `The units are added immediately and last until ${l.window === 'never' ? 'they are used' : `this ${l.window} ends`}.`,
  fields: [
    {
      name: 'units',
      label: 'Units',
      type: 'number',
      required: true,
      hint: unitHint(l.currency),
    },
    { name: 'id', label: 'ID', value: `console-${Date.now()}`, required: true, hint: 'Each ID is applied only once.' },
  ],
  request: ({ units, id }) => ['POST', path`customers/${c.name}/top-ups`, { policy: l.policy, units: +units, id }],
  done: `Top-up added for ${c.name}.`,
});

/** @type {(c: CustomerSummary, one: TopUp) => Action} */
const takeBack = (c, one) => ({
  label: 'Cancel top-up',
  title: `Cancel the top-up ${one.id}`,
  stake: `${c.name} will lose ${one.currency ? worth(one.units, one.currency) : count(one.units, 'unit')}. Units that were already used still count toward the limit.`,
  request: () => ['POST', path`customers/${c.name}/top-ups/${one.id}/cancel`],
  done: 'Top-up canceled.',
});

/** @param {CustomerDetails} c */
export function topUps(c) {
  const heads = [
    t('th', 'ID'),
    t('th.rare', 'Policy'),
    t('th.num', c.top_ups?.some(one => one.currency) ? 'Amount' : 'Units'),
    t('th.rare', 'Added'),
    t('th', 'State'),
    t('th', t('span.unseen', 'Actions')),
  ];
  const rows = c.top_ups?.map(one =>
    t(
      'tr',
      { key: one.id, class: one.state !== 'active' && 'why' },
      t('th', name(one.id)),
      t('td.rare', name(one.policy)),
      t('td.num', worth(one.units, one.currency)),
      t('td.rare', day(one.created)),
      t('td', one.state, one.state === 'active' && one.until && ` until ${day(one.until)}`),
      t('td.num', one.state === 'active' && act(takeBack(c, one))),
    ),
  );
  return rows && t('section.all', t('h2', 'Top-ups'), table('top-ups', heads, rows));
}
