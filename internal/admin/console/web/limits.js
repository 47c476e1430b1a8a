// How much of each limit is used?

import { useCurrencies, useData } from './api.js';
import { Blocks } from './blocks.js';
import { href, keyName, name, nothing, t, table } from './el.js';
import { allowance, perSecond } from './format.js';
import { fill, keyGauge, refused } from './gauge.js';
import { useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { loaded, useFirst, useOrder, useSearch } from './parts.js';
import { Penalties } from './penalties.js';
import { PolicyDetail } from './policy.js';
import { AddPolicy, withDefaults } from './policyform.js';
import { Suspects } from './suspects.js';

/** @typedef {Policy & {refused?: number, keys: Key[]}} Row */

const FIRST_ROWS = 60;

/** @type {Record<string, (row: Row) => boolean>} */
const FILTERS = {
  All: () => true,
  Limiting: row => !!row.refused && row.mode === 'enforce' && row.action !== 'tag',
  Shadow: row => row.mode === 'shadow',
  Quotas: row => row.algorithm === 'quota',
};

/** @param {Key} [key] */
const demand = key => (key ? fill(key).used + fill(key).over : 0);

/** @param {Policy} p */
const terms = p => [
  allowance(p),
  t('span.per', p.dimensions.length ? ` per ${p.dimensions.join(' and ')}` : ' overall'),
];

/** @param {{item: string}} props */
export function Limits({ item }) {
  const currencyOf = useCurrencies();
  return t(
    'div.inner',
    loaded(useData('policies'), listed => {
      const policies = listed.map(p => ({ ...withDefaults(p), currency: currencyOf(p.name) }));
      if (!policies.length) return [firstLimit(), h(Suspects, {}), h(Blocks, {})];
      const policy = policies.find(p => p.name === item);
      const detail = policy
        ? h(PolicyDetail, { key: item, policy })
        : nothing('Policy not found.', t('a', { href: '#/changes' }, 'View recent changes'));
      return t(
        'div.master',
        { class: item && 'opened' },
        h(List, { policies, item }),
        item && t('section.detail', t('a.back', { href: '#/limits' }, 'All limits'), detail),
      );
    }),
  );
}

const firstLimit = () =>
  t(
    'div.narrow',
    t('div.title', t('h1', 'No limits yet'), h(AddPolicy, {})),
    t('p', 'Requests are not being limited. Add a policy here, or in the configuration file:'),
    t('pre', 'policies:\n  - {name: per-client, dimensions: [ip], limit: 100, window: 1s, mode: shadow}'),
    t('p', 'In shadow mode, a policy counts requests that exceed the limit but lets them pass.'),
  );

/** @param {{policies: Policy[], item: string}} props */
function List({ policies, item }) {
  const search = useSearch('Policy, dimension or key');
  const [filter, setFilter] = useState('All');
  const first = useFirst(FIRST_ROWS);
  const refusals = new Map(useData('metrics').value?.policies.map(m => [m.policy, m.rate_1m?.refused]));
  const busiest = (useData('keys', 'fleet=true&sort=used&limit=200').value ?? []).toSorted(
    (a, b) => demand(b) - demand(a),
  );
  const keys = Map.groupBy(busiest, key => key.policy);
  // The rate of a policy with scope: local is only this gateway's, and its keys are the fleet's.
  const refusedBy = (/** @type {string} */ id) =>
    keys.has(id)
      ? Math.max(refusals.get(id) ?? 0, keys.get(id)?.reduce((sum, key) => sum + refused(key), 0) ?? 0)
      : refusals.get(id);
  const unsorted = policies.map(p => ({ ...p, refused: refusedBy(p.name), keys: keys.get(p.name) ?? [] }));
  const rows = useOrder(
    unsorted,
    '.policies',
    (a, b) => (b.refused ?? 0) - (a.refused ?? 0) || demand(b.keys[0]) - demand(a.keys[0]),
  );
  const found = rows
    .filter(FILTERS[filter])
    .filter(row => [row.name, ...row.dimensions, ...row.keys.map(k => k.key)].some(search.matches));
  const [shown, more] = first(found);

  const filters = Object.entries(FILTERS).map(([label, test]) =>
    t(
      'button',
      { 'aria-pressed': filter === label, onClick: () => setFilter(label) },
      `${label} `,
      t('span.count', rows.filter(test).length),
    ),
  );
  const heads = [
    t('th', 'Policy'),
    t('th.mid', 'Limit'),
    t('th.mid.scope', 'Scope'),
    t('th.wide', 'Busiest key'),
    t('th.num', 'Limited'),
  ];
  /** @param {Row} row */
  const draw = row =>
    t(
      'tr',
      { key: row.name, class: row.name === item && 'here' },
      t(
        'th',
        t('a', { href: href('limits', row.name), 'aria-current': row.name === item }, name(row.name)),
        row.mode !== 'enforce' && t('span.tag', row.mode),
        t('p.why.brief', terms(row), `, ${row.scope}`),
      ),
      t('td.mid', terms(row)),
      t('td.mid.scope', row.scope),
      t('td', row.keys.length ? [keyGauge(row.keys[0]), t('span.per', keyName(row.keys[0].key))] : '–'),
      t('td.num', { class: FILTERS.Limiting(row) && 'limited' }, perSecond(row.refused)),
    );
  return t(
    'section.list',
    t('div.title', t('h1', 'Limits'), h(AddPolicy, {})),
    t('div.tools', search.field, t('div.choice', { role: 'group', 'aria-label': 'Filter' }, filters)),
    found.length ? table('policies', heads, shown.map(draw)) : nothing('No matching policies.'),
    more,
    h(Suspects, {}),
    policies.some(p => p.penalty) && h(Penalties, {}),
    h(Blocks, {}),
  );
}
