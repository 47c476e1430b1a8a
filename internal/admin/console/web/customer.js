// One customer: its plan, what it has left, what it used and owes, and its API keys.

import { useData, useItem, useZone } from './api.js';
import { Billed } from './billed.js';
import { unblock } from './blocks.js';
import {
  baseLimit,
  cancelPlanChange,
  changePlan,
  createKey,
  endOwnLimit,
  raiseLimit,
  revokeKey,
  rotateKey,
  scheduled,
  suspendOrResume,
} from './customeractions.js';
import { act } from './dialog.js';
import { href, name, nothing, t, table } from './el.js';
import { age, allowance, count, day, exact, num, percent, sentence, span, when, worth, zoned } from './format.js';
import { elapsed, gauge } from './gauge.js';
import { MONTH, UsageChart, usePeriod } from './history.js';
import { Bill } from './invoice.js';
import { h } from './lib/preact.js';
import { heading, loaded, useFocus } from './parts.js';
import { refusalList } from './refusals.js';
import { topUp, topUps } from './topups.js';

/** @type {Record<string, string>} */
const SET_BY = {
  policy: 'policy default',
  plan: 'plan limit',
  customer: 'custom limit',
  override: 'policy override',
};

/** @param {{id: string}} props */
export function Customer({ id }) {
  const zone = useZone();
  const page = loaded(useItem('customers', id), customer => [
    h(Head, { customer }),
    t(
      'div.two',
      t('section', t('h2', 'Limits'), h(Limits, { customer })),
      h(Bill, { customer }),
      h(Billed, { customer }),
      h(Used, { id }),
      topUps(customer, zone),
      t('section.all', t('h2', 'Latest refusals'), refusalList(customer.refusals, 'No refusals in the last 14 days.')),
      t('section.all', heading('API keys', act(createKey(customer, zone))), apiKeys(customer, zone)),
    ),
  ]);
  return t('div.inner.customer', t('a.link', { href: '#/customers' }, 'All customers'), page);
}

/** @param {{customer: CustomerDetails}} props */
function Head({ customer: c }) {
  const zone = useZone();
  const plans = (useData('config').value?.plans ?? []).map(p => p.name);
  const block = useData('blocks').value?.find(b => b.dimension === 'customer' && b.value === c.name);
  const former = c.history.slice(0, -1).findLast(period => period.plan);
  const title = t(
    'h1',
    { ref: useFocus(true), tabIndex: -1 },
    name(c.name),
    c.suspended && t('span.tag', 'suspended'),
    block && t('span.tag', 'blocked'),
  );
  return [
    t(
      'div.title',
      title,
      block && act(unblock(block), ''),
      c.source !== 'file' && [act(changePlan(c, plans, zone), ''), act(suspendOrResume(c), '')],
    ),
    t(
      'p.lead',
      c.plan ? ['On the ', t('strong', name(c.plan)), ' plan'] : 'No plan',
      c.since && ` since ${day(c.since)}`,
      former && [' (previously ', name(former.plan), ')'],
      c.suspended ? '. All requests are refused with 403.' : '.',
      c.source === 'file' && ' To change this customer’s plan or limits, edit the configuration file.',
    ),
    c.next &&
      t(
        'p.scheduled',
        `The plan is scheduled to ${scheduled(c.next, zone)}. `,
        c.source !== 'file' && act(cancelPlanChange(c)),
      ),
    c.warnings?.map(warning => t('p.limited', sentence(warning))),
  ];
}

/** @param {{customer: CustomerDetails}} props */
function Limits({ customer: c }) {
  const zone = useZone();
  const quotas = useData('forecast', `key=${encodeURIComponent(c.name)}`).value?.quotas;
  const isQuota = (/** @type {Left} */ l) => +(l.window === 'never' || elapsed(l.window, 0) !== undefined);
  const rows = c.left
    .toSorted((a, b) => isQuota(b) - isQuota(a))
    .map(l => {
      const forecast = quotas?.find(q => q.policy === l.policy && q.limit === l.limit);
      const changeable = c.source !== 'file' && l.from !== 'override'; // an override comes before an own limit
      const used = l.remaining !== null && 1 - l.remaining / Math.max(1, l.burst);
      return t(
        'li',
        { key: l.policy },
        t(
          'div.line',
          t(
            'span.grow',
            t('a', { href: href('limits', l.policy) }, name(l.policy)),
            l.remaining !== null && t('strong.left', `${worth(l.remaining, l.currency)} left`),
          ),
          !!isQuota(l) && !l.per && l.from !== 'override' && l.limit >= 0 && act(topUp(c, l)),
          changeable && [l.from === 'customer' && act(endOwnLimit(c, l.policy)), act(raiseLimit(c, l, zone))],
        ),
        used !== false && gauge({ used, full: l.remaining === 0, mark: elapsed(l.window, l.reset_after_ms) }),
        t('p.why', terms(l, zone), ' ', !!isQuota(l) && outlook(l, forecast)),
        !!l.overdrawn &&
          t('p.limited', `The next top-up will be reduced by ${worth(l.overdrawn, l.currency)} to pay off a debt.`),
      );
    });
  return rows.length ? t('ul.keys.left', rows) : nothing('No policies have per-customer limits.');
}

/** @type {(l: Left, zone?: string) => import('./el.js').Child} */
const terms = (l, zone) => [
  sentence(
    `${allowance(l, baseLimit(l), exact)}${l.per ? ` for each ${l.per.join(' and ')}` : ''} (${SET_BY[l.from]}${l.until ? ` until ${zoned(l.until, zone)}` : ''})`,
  ),
  l.burst !== l.limit && ` The burst is ${worth(l.burst, l.currency)}.`,
  !!l.topped_up && ` Top-ups add ${worth(l.topped_up, l.currency)}.`,
  l.scope === 'local' && ' Each gateway counts separately.',
];

/** Says when a quota runs out. @type {(l: Left, forecast?: Quota) => import('./el.js').Child} */
const outlook = (l, forecast) => {
  if (l.remaining === null || l.limit === 0) return null;
  if (l.remaining === l.limit) return 'No usage yet.';
  const renews = l.window !== 'never';
  const resets = renews ? `resets in ${span(l.reset_after_ms)}` : 'never resets';
  if (l.remaining === 0) return t('span.limited', `The quota is used up and ${resets}.`);
  if (!forecast?.runs_out)
    return forecast && renews ? `The quota should last until it ${resets}.` : `The quota ${resets}.`;
  const guess = forecast.hours_watched < 24 ? ' (rough estimate)' : '';
  return t(
    'span.limited',
    'The quota is expected to run out around ',
    when(forecast.runs_out, false),
    `${guess}. It ${resets}.`,
  );
};

/** @param {{id: string}} props */
function Used({ id }) {
  const usage = useData('config').value?.usage;
  if (usage && !usage.by?.includes('customer')) {
    return t(
      'section.all',
      t('h2', 'Daily usage'),
      nothing('Usage is not tracked by customer.', 'Add customer to ', t('code', 'usage.by'), '.'),
    );
  }
  const period = () => t('span.per', ' in the last 31 days');
  return [
    t(
      'section',
      t('h2', 'Daily usage', period()),
      h(UsageChart, { range: MONTH, where: { customer: id }, brief: true }),
    ),
    t('section', t('h2', 'Limited requests', period()), h(Refusals, { id })),
  ];
}

/** @param {{id: string}} props */
function Refusals({ id }) {
  const period = usePeriod(MONTH, { customer: id });
  return loaded(useData('usage', period && `${period}&by=policy`), ({ rows }) => {
    const refusing = rows.filter(r => r.refused).sort((a, b) => b.refused - a.refused);
    /** @param {UsageRow} r */
    const row = r =>
      t(
        'tr',
        t('th', t('a', { href: href('limits', r.policy) }, name(r.policy))),
        t('td.num.limited', num(r.refused)),
        t('td.num', percent(r.refused / (r.requests + r.refused))),
      );
    const heads = [t('th', 'Policy'), t('th.num', 'Limited'), t('th.num', 'Share')];
    return refusing.length ? table('refusals', heads, refusing.map(row)) : nothing('No requests exceeded a limit.');
  });
}

/** @param {CustomerDetails} customer @param {string} [zone] */
function apiKeys({ keys, key_count: total }, zone) {
  if (!total) return nothing('No API keys.');
  const working = keys.filter(k => k.state === 'active').length;
  const heads = [
    t('th', 'ID'),
    t('th', 'Name'),
    t('th.rare', 'Scopes'),
    t('th', 'State'),
    t('th.rare', 'Last used'),
    t('th', t('span.unseen', 'Actions')),
  ];
  const rows = keys.map(k =>
    t(
      'tr',
      { key: k.id, class: k.state !== 'active' && 'why' },
      t('th', name(k.id, 'key')),
      t('td', name(k.name ?? '')),
      t('td.rare', name(k.scopes?.join(' ') ?? '')),
      t(
        'td.wraps',
        k.state,
        k.state === 'active' && k.expires && ` until ${zoned(k.expires, zone)}`,
        k.replaced_by && ' (rotated)',
      ),
      t('td.rare', k.last_used ? `${age(k.last_used)} ago` : 'never'),
      t(
        'td.num',
        k.state === 'active' && [
          !k.replaced_by && k.source !== 'file' && act(rotateKey(k, zone)),
          act(revokeKey(k, working === 1, zone)),
        ],
      ),
    ),
  );
  return [
    table('api-keys', heads, rows),
    total > keys.length && t('p.why', `Run weir api-keys list to see ${count(total - keys.length, 'more key')}.`),
  ];
}
