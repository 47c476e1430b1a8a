// One policy: its keys and its settings.

import { useData } from './api.js';
import { Keys } from './busiest.js';
import { act } from './dialog.js';
import { facts, href, name, prose, t, table } from './el.js';
import { allowance, num } from './format.js';
import { isRate } from './gauge.js';
import { h } from './lib/preact.js';
import { useFocus } from './parts.js';
import { chargesPrices, deletePolicy, editPolicy, otherSettings } from './policyform.js';
import { PolicyRefusals } from './refusals.js';
import { WhatIf } from './whatif.js';

const COUNTED = { local: 'on each gateway', cluster: 'across all gateways', strict: 'exactly, in Redis' };

/** @param {{policy: Policy}} props */
export function PolicyDetail({ policy }) {
  const config = useData('config').value;
  const p = { ...policy, currency: policy.currency ?? currencyOf(policy, config) };
  const plans = useData('plans').value?.plans ?? [];
  const byPlan = plans.some(plan => Object.hasOwn(plan.limits ?? {}, p.name));
  const who = p.dimensions.length ? `Each ${p.dimensions.join(' and ')} gets` : 'All requests share';
  const burst = Number(p.burst) > Number(p.limit) ? ` (burst ${num(Number(p.burst))})` : '';
  const rest =
    p.mode === 'shadow'
      ? 'are counted but allowed'
      : { reject: 'get 429', queue: `are queued for up to ${p.max_wait}`, tag: 'are tagged and allowed' }[p.action];
  const others = otherSettings(p).filter(([key]) => !['parent', 'reset_when', 'penalty', 'overrides'].includes(key));
  return [
    t(
      'div.title',
      t('h1', { ref: useFocus(true), tabIndex: -1 }, name(p.name), p.mode !== 'enforce' && t('span.tag', p.mode)),
      !p.misfit && act(editPolicy(p, config), ''),
      p.source !== 'file' && act(deletePolicy(p)),
    ),
    t(
      'p.lead',
      { hidden: p.misfit?.in_force === false },
      p.mode === 'off'
        ? 'This policy is off and doesn’t limit any requests.'
        : `${who} ${allowance(p)}${burst}${byPlan ? ' by default' : ''}. Requests over the limit ${rest}.`,
    ),
    p.misfit && t('p.failed', 'This gateway rejected the stored policy. ', prose(p.misfit.reason)),
    byPlan && [t('h2', 'Limits by plan'), planLimits(p, plans)],
    t('h2', 'Busiest keys'),
    h(Keys, { policy: p }),
    t('h2', 'Most refused in the last 24 hours'),
    h(PolicyRefusals, { policy: p.name }),
    p.mode !== 'off' &&
      isRate(p) &&
      typeof p.limit === 'number' &&
      !(p.distinct || p.penalty || p.reset_when) &&
      h(WhatIf, { policy: p }),
    t('h2', 'Settings'),
    facts([
      ['Algorithm', p.algorithm.replace('_', ' ')],
      ['Time zone', p.algorithm === 'quota' && p.window !== 'never' && p.timezone],
      ['Parent', p.parent && t('a.link', { href: href('limits', p.parent) }, name(p.parent))],
      ['Queue order', p.action === 'queue' && (p.order ?? 'arrival')],
      ['Longest wait', p.max_wait !== '0s' && p.max_wait],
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
      ['Other settings', others.length > 0 && others.map(([key, text]) => t('p', t('code', `${key}: ${text}`)))],
      [
        'Defined in',
        p.source === 'file' ? 'the configuration file' : p.durable ? 'the control store' : 'memory (lost on restart)',
      ],
    ]),
  ];
}

/**
 * Returns the currency of a policy that charges prices, if all prices have the same one.
 * @type {(p: Policy, config?: Responses['config']) => string | undefined}
 */
const currencyOf = (p, config) => {
  const prices = [config, ...(config?.plans ?? [])].flatMap(owner => owner?.prices ?? []);
  const currencies = new Set(prices.map(price => price.currency));
  return chargesPrices(p) && currencies.size === 1 ? [...currencies][0] : undefined;
};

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
      t(
        'td',
        allowance({ ...policy, currency: plan.currencies?.[policy.name] }, limit),
        limit === undefined && t('span.per', ' (default)'),
      ),
      t('td.num', num(plan.customers)),
    );
  });
  return table('plan-limits', [t('th', 'Plan'), t('th', 'Limit'), t('th.num', 'Customers')], rows);
}
