// A customer's top-ups: add one, list them, and take one back.

import { amountField, toUnits } from './amounts.js';
import { act } from './dialog.js';
import { name, path, t, table } from './el.js';
import { day, exact, worth, zoned } from './format.js';

/** @import { Action } from './dialog.js' */

/** The dialog proposes an ID, so that confirming twice adds once. @type {(c: CustomerSummary, l: Left) => Action} */
export const topUp = (c, l) => ({
  label: 'Top up',
  title: `Top up ${l.policy} for ${c.name}`,
  stake: `The top-up is added immediately and lasts until ${l.window === 'never' ? 'it is used up' : `this ${l.window} ends`}.`,
  fields: [
    { ...amountField('units', 'Amount', l.currency), required: true },
    { name: 'id', label: 'ID', value: `console-${Date.now()}`, required: true, hint: 'Each ID is applied only once.' },
  ],
  request: ({ units, id }) => [
    'POST',
    path`customers/${c.name}/top-ups`,
    { policy: l.policy, units: toUnits(units, l.currency), id },
  ],
  done: `Top-up added for ${c.name}.`,
});

/** @type {(c: CustomerSummary, one: TopUp) => Action} */
const takeBack = (c, one) => ({
  label: 'Cancel top-up',
  title: `Cancel the top-up ${one.id}`,
  stake: `${c.name} will lose ${worth(one.units, one.currency, n => `${exact(n)} unit${n === 1 ? '' : 's'}`)} of ${one.policy}. What was already used still counts toward the limit.`,
  request: () => ['POST', path`customers/${c.name}/top-ups/${one.id}/cancel`],
  done: 'Top-up canceled.',
});

/** @param {CustomerDetails} c @param {string} [zone] */
export function topUps(c, zone) {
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
      t('td.wraps', one.state, one.state === 'active' && one.until && ` until ${zoned(one.until, zone)}`),
      t('td.num', one.state === 'active' && act(takeBack(c, one))),
    ),
  );
  return rows && t('section.all', t('h2', 'Top-ups'), table('top-ups', heads, rows));
}
