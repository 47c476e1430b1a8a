// One policy: its keys and its settings.

import { useData } from './api.js';
import { act } from './dialog.js';
import { facts, href, keyName, name, nothing, prose, t, table } from './el.js';
import { allowance, num } from './format.js';
import { fill, isRate, keyGauge, refused } from './gauge.js';
import { customerOf, KeyActions, partsOf, reset } from './keyactions.js';
import { useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { loaded, useFocus, useOrder } from './parts.js';
import { PolicyRefusals } from './refusals.js';
import { WhatIf } from './whatif.js';

const COUNTED = { local: 'on each gateway', cluster: 'across all gateways', strict: 'exactly, in Redis' };

/** @param {{policy: Policy}} props */
export function PolicyDetail({ policy: p }) {
  const plans = useData('plans').value?.plans ?? [];
  const byPlan = plans.some(plan => Object.hasOwn(plan.limits ?? {}, p.name));
  const who = p.dimensions.length ? `Each ${p.dimensions.join(' and ')} gets` : 'All requests share';
  const burst = Number(p.burst) > Number(p.limit) ? ` (burst ${num(Number(p.burst))})` : '';
  const rest =
    p.mode === 'shadow'
      ? 'are counted but allowed'
      : { reject: 'get 429', queue: `are queued for up to ${p.max_wait}`, tag: 'are tagged and allowed' }[p.action];
  return [
    t('h1', { ref: useFocus(true), tabIndex: -1 }, name(p.name), p.mode !== 'enforce' && t('span.tag', p.mode)),
    t(
      'p.lead',
      p.mode === 'off'
        ? 'This policy is off and doesn’t limit any requests.'
        : `${who} ${allowance(p)}${burst}${byPlan ? ' by default' : ''}. Requests over the limit ${rest}.`,
    ),
    byPlan && [t('h2', 'Limits by plan'), planLimits(p, plans)],
    t('h2', 'Busiest keys'),
    h(Keys, { policy: p }),
    t('h2', 'Most refused in the last 24 hours'),
    h(PolicyRefusals, { policy: p.name }),
    p.mode !== 'off' &&
      isRate(p) &&
      typeof p.limit === 'number' &&
      !(p.distinct || p.penalty || p.reset_when) &&
      h(WhatIf, { key: `${p.limit} ${p.burst}`, policy: p }),
    t('h2', 'Settings'),
    facts([
      ['Algorithm', p.algorithm.replace('_', ' ')],
      ['Scope', `${p.scope}: counted ${COUNTED[p.scope]}`],
      ['Current limit', p.adaptive && t('a.link', { href: '#/overload' }, 'on the Overload page')],
      ['Routes', p.routes.join(', ') || 'all'],
      ['Condition', p.when && t('code', p.when)],
      ['Resets when', p.reset_when && t('code', p.reset_when)],
      ['Penalty', p.penalty && penaltyLength(p.penalty)],
      [
        'Overrides',
        p.overrides.length > 0 && p.overrides.map(o => t('p', `${allowance(p, o.limit)} if `, t('code', o.when))),
      ],
      [
        'Defined in',
        p.source === 'file' ? 'the configuration file' : p.durable ? 'the control store' : 'memory (lost on restart)',
      ],
    ]),
  ];
}

/** @param {NonNullable<Policy['penalty']>} penalty */
const penaltyLength = penalty =>
  typeof penalty === 'string' ? penalty : `${penalty.for}, doubling with each repeat up to ${penalty.max}`;

/** @param {Policy} policy @param {Plan[]} plans */
function planLimits(policy, plans) {
  const rows = plans.map(plan => {
    const limit = new Map(Object.entries(plan.limits ?? {})).get(policy.name);
    const customers = `#/customers?${new URLSearchParams({ plan: plan.name })}`;
    return t(
      'tr',
      { key: plan.name },
      t('th', t('a', { href: customers }, name(plan.name))),
      t('td', allowance(policy, limit), limit === undefined && t('span.per', ' (default)')),
      t('td.num', num(plan.customers)),
    );
  });
  return table('plan-limits', [t('th', 'Plan'), t('th', 'Limit'), t('th.num', 'Customers')], rows);
}

/** @param {{policy: Policy}} props */
function Keys({ policy }) {
  const [length, setLength] = useState(4);
  const resettable = policy.algorithm !== 'concurrency'; // seats are freed only by their requests
  const reading = useData('keys', `fleet=true&policy=${encodeURIComponent(policy.name)}&limit=50`);
  const named = (reading.value ?? []).map(k => ({ ...k, name: `${k.key} ${k.limit}` }));
  const keys = useOrder(named, '.detail .keys', (a, b) => refused(b) - refused(a) || fill(b).used - fill(a).used);
  const rows = keys.slice(0, length).map(k => {
    const customer = customerOf(policy.dimensions, k.key);
    const key = t(customer ? 'a.grow' : 'span.grow', { href: customer && href('customers', customer) }, keyName(k.key));
    const actions = (refused(k) > 0 || k.remaining === 0) && [
      h(ExplainLink, { policy, value: k.key }),
      resettable && k.key && act(reset(k.key, spending(k), policy.window === 'never' ? policy.name : undefined)),
      h(KeyActions, { policy, value: k.key }),
    ];
    return t(
      'li',
      { key: k.name },
      t(
        'div.line',
        key,
        t('span.by', spending(k), Number(k.gateways) > 1 && (isRate(k) ? ' per gateway' : ' on one gateway')),
      ),
      keyGauge(k),
      advice(k, actions),
    );
  });
  const more =
    keys.length > length && t('button', { onClick: () => setLength(Infinity) }, `Show ${keys.length - length} more`);
  return loaded(reading, () => (rows.length ? [t('ul.keys', rows), more] : nothing('No recent requests.')));
}

/**
 * Says whether a key should be limited, beside what can be done about it.
 * @type {(key: Key, actions: import('./el.js').Child) => import('./el.js').Child}
 */
export const advice = (key, actions) =>
  t(
    'div.line.advice',
    t(
      'p.why',
      key.mode === 'shadow' && 'Shadow mode: not enforced. ',
      prose(key.advice),
      Number(key.gateways) > 1 && ` Seen on ${key.gateways} gateways.`,
    ),
    !key.untrusted_proxy && actions, // A block or an exemption would apply to all clients behind it.
  );

/** @param {Key} key */
function spending(key) {
  const { used, over } = fill(key);
  return over
    ? `${allowance(key, (used + over) * key.limit)} requested, ${allowance(key, used * key.limit)} allowed`
    : `${num(used * key.limit)} of ${allowance(key)}`;
}

/**
 * Links to a request like the key's own, if the key consists of addresses and public headers.
 * @param {{policy: Policy, value: string}} props
 */
function ExplainLink({ policy, value }) {
  const dimensions = useData('config').value?.dimensions;
  const route = useData('routes').value?.find(r => r.policies?.includes(policy.name) && !r.path?.startsWith('~'));
  const parts = partsOf(policy.dimensions, value);
  if (!route || !parts.length) return null;
  const url = (route.hosts ? `http://${route.hosts[0]}` : '') + (route.path ?? '/').replace(/:\w+/g, '1');
  const query = new URLSearchParams({ method: route.methods?.[0] ?? 'GET', url: url.replaceAll('*', 'x') });
  for (const [id, part] of parts) {
    const dimension = dimensions?.find(d => d.name === id);
    if (id === 'ip') query.set('remote', part.split('/')[0]);
    else if (id === 'customer') query.set('customer', part);
    else if (dimension?.from.startsWith('header:') && !dimension.secret)
      query.append('h', `${dimension.from.replace('header:', '')}: ${part}`);
    else return null;
  }
  return t('a.link', { href: `#/explain?${query}` }, 'Explain');
}
