// What is on sale, and how many customers have it?

import { useData, useZone } from './api.js';
import { facts, href, name, nothing, t } from './el.js';
import { allowance, amount, count, exact, ms, singular, zoned } from './format.js';
import { loaded, useSearch } from './parts.js';

const SEARCH_FROM = 8;

export function Plans() {
  const policies = new Map(useData('policies').value?.map(p => [p.name, p]));
  const zone = useZone();
  const search = useSearch('Plan');
  const content = loaded(useData('plans'), ({ plans }) => {
    if (!plans.length) return nothing('No plans yet.', 'Add ', t('code', 'plans'), ' to the configuration file.');
    const rows = plans.filter(plan => search.matches(plan.name)).map(plan => row(plan, policies, zone));
    return [
      plans.length >= SEARCH_FROM && t('div.tools', search.field),
      rows.length ? t('ul.keys.plans', rows) : nothing('No matching plans.'),
      t('p.why.after', 'To change a plan, edit the configuration file.'),
    ];
  });
  return t('div.inner', t('div.title', t('h1', 'Plans')), content);
}

/** @type {(plan: Plan, policies: Map<string, Policy>, zone?: string) => import('./el.js').Child} */
const row = (plan, policies, zone) => {
  const limits = Object.entries(plan.limits ?? {}).map(([id, limit]) => {
    const policy = policies.get(id);
    const text = policy ? allowance({ ...policy, currency: plan.currencies?.[id] }, limit, exact) : amount(limit);
    return t('p', t('a', { href: href('limits', id) }, name(id)), `: ${text}`);
  });
  const next = plan.next_fee;
  const customers = `#/customers?${new URLSearchParams({ plan: plan.name })}`;
  return t(
    'li',
    { key: plan.name },
    t('div', t('h2', name(plan.name)), t('a.link', { href: customers }, count(plan.customers, 'customer'))),
    facts([
      ['Fee', plan.fee ? `${plan.fee.amount} ${plan.fee.currency} a month` : 'none'],
      ['Next fee', next && `${next.amount} ${plan.fee?.currency} a month from ${zoned(next.from, zone)}`],
      ['Prices', plan.prices?.map(price => t('p', name(price.name), `: ${terms(price)}`))],
      ['Note', plan.special_terms && 'Different pricing applies to some customers or dates.'],
      ['Limits', limits.length ? limits : 'policy defaults'],
      ['Routes', plan.routes?.join(', ') ?? 'all'],
      ['Latency target', plan.latency_target_ms ? ms(plan.latency_target_ms) : undefined],
    ]),
  );
};

/** @param {Price} price */
function terms({ measure, unit: unitName, currency, included, price = '0', per, tiers = [{ price }], routes }) {
  const things = unitName ?? measure.replace('_', ' ');
  const unit = per === 1 ? singular(things) : `${exact(per)} ${things}`;
  const steps = tiers.map(
    tier => `${tier.price} ${currency} per ${unit}${tier.up_to ? ` up to ${exact(tier.up_to)}` : ''}`,
  );
  if (included) steps.unshift(`${exact(included)} included`);
  return steps.join(', then ') + (routes ? `, on ${routes.join(', ')}` : '');
}
