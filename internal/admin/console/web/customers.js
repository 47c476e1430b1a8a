// The list of customers. The gateway searches and pages it.

import { useCurrencies, useData } from './api.js';
import { Customer } from './customer.js';
import { createCustomer } from './customeractions.js';
import { act } from './dialog.js';
import { href, name, nothing, t, table } from './el.js';
import { count, day, worth } from './format.js';
import { useLayoutEffect, useRef, useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { loaded, useChoice, useSearch, useSettled } from './parts.js';
import { isSecret } from './search.js';

const PAGE = 50;

/** @param {{item: string, query: URLSearchParams}} props */
export const Customers = ({ item, query }) => (item ? h(Customer, { key: item, id: item }) : h(List, { query }));

/** @param {{query: URLSearchParams}} props */
function List({ query }) {
  const plans = (useData('config').value?.plans ?? []).map(p => p.name);
  const currencyOf = useCurrencies();
  // The tab's history keeps the filter and the page, so that Back returns to them.
  const [saved] = useState(history.state?.customers ?? {});
  const search = useSearch('Name', saved.text ?? query.get('search') ?? '');
  const [plan, setPlan] = useState(saved.plan ?? query.get('plan') ?? '');
  const [suspended, choice] = useChoice(
    'State',
    { All: 'false', Suspended: 'true' },
    saved.suspended === 'true' ? 'Suspended' : 'All',
  );
  const text = useSettled(isSecret(search.text) ? 'weir_' : search.text.trim());
  const filter = `${new URLSearchParams({ search: text, plan, suspended })}`;
  const [paging, setPaging] = useState({ filter, starts: /** @type {string[]} */ (saved.starts ?? ['']) });
  const starts = paging.filter === filter ? paging.starts : [''];
  useLayoutEffect(() => history.replaceState({ customers: { text, plan, suspended, starts } }, ''), [filter, paging]);
  const reading = useData('customers', `${filter}&limit=${PAGE}&after=${encodeURIComponent(starts.at(-1) ?? '')}`);
  const last = useRef(reading); // stays until the next page is here, so that nothing jumps
  if (reading.value || reading.error) last.current = reading;

  const options = [...new Set([...plans, plan])].filter(Boolean).map(id => t('option', { value: id }, id));
  const planField = t(
    'select',
    { 'aria-label': 'Plan', value: plan, onInput: e => setPlan(e.target.value) },
    t('option', { value: '' }, 'All plans'),
    options,
  );
  /** @type {(label: string, to: string[] | false) => import('./el.js').Child} */
  const pageButton = (label, to) =>
    t('button', { 'aria-disabled': !to, onClick: () => to && setPaging({ filter, starts: to }) }, label);
  const heads = [
    t('th', 'Customer'),
    t('th', 'Plan'),
    t('th.rare', 'Custom limits'),
    t('th.num.rare', 'Plan start date'),
  ];
  const content = loaded(last.current, ({ customers, total, next }) => {
    if (!total)
      return nothing(
        text || plan || suspended === 'true'
          ? 'No matching customers.'
          : 'No customers yet. Add one to assign a plan, issue API keys and bill for usage.',
      );
    const pages = (next || starts.length > 1) && [
      pageButton('Previous', starts.length > 1 && starts.slice(0, -1)),
      pageButton('Next', !!next && last.current === reading && [...starts, next]),
    ];
    return [
      table(
        'customers',
        heads,
        customers.map(c => row(c, currencyOf)),
      ),
      t('div.line.act', t('span.grow.why', count(total, 'customer')), pages),
    ];
  });
  return t(
    'div.inner',
    t('div.title', t('h1', 'Customers'), act(createCustomer(plans), '')),
    t('div.tools', search.field, planField, choice),
    content,
  );
}

/** @param {CustomerSummary} c @param {ReturnType<typeof useCurrencies>} currencyOf */
function row(c, currencyOf) {
  const limits = Object.entries(c.limits ?? {}).map(
    ([policy, { limit }]) => `${policy} ${limit < 0 ? 'unlimited' : worth(limit, currencyOf(policy, c.plan))}`,
  );
  return t(
    'tr',
    { key: c.name },
    t('th', t('a', { href: href('customers', c.name) }, name(c.name)), c.suspended && t('span.tag', 'suspended')),
    t(
      'td.wraps',
      name(c.plan || 'none'),
      c.next && t('span.why', [', ', name(c.next.plan || 'none'), ` from ${day(c.next.from)}`]),
    ),
    t('td.rare', limits.join(', ')),
    t('td.num.rare', c.since ? day(c.since) : '–'),
  );
}
