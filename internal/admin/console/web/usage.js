// What did the fleet serve in the last month, to whom, and is any of it missing?

import { useData } from './api.js';
import { act } from './dialog.js';
import { href, name, nothing, path, t, table } from './el.js';
import { count, num, percent, sentence, when } from './format.js';
import { RANGES, UsageChart, usePeriod } from './history.js';
import { customerOf } from './keyactions.js';
import { h } from './lib/preact.js';
import { loaded, useChoice } from './parts.js';

const BUSIEST = 20;

/** @param {{query: URLSearchParams}} props */
export function Usage({ query }) {
  const [range, choice] = useChoice('Period', RANGES);
  const route = query.get('route');
  const where = route ? { route } : undefined;
  return t(
    'div.inner',
    t('div.title', t('h1', 'Usage', route && [' for route ', name(route)]), choice),
    t(
      'div.two',
      t('section.all', h(UsageChart, { range, where })),
      h(Busiest, { range, where }),
      t('section', t('h2', 'Usage gaps'), h(Gaps, {})),
    ),
  );
}

/** @param {{range: import('./history.js').Range, where?: Record<string, string>}} props */
function Busiest({ range, where }) {
  const payer = useData('config').value?.usage.by;
  const by = payer?.length ? payer : ['route'];
  const period = usePeriod(range, where);
  /** @param {UsageRow} r */
  function row(r) {
    const values = by.map(id => r[id]);
    const key = values.some(Boolean) ? name(values.filter(Boolean).join(', ')) : t('span.why', `no ${by.join(' or ')}`);
    const customer = customerOf(['customer'], r.customer);
    return t('tr', t('th', customer ? t('a', { href: href('customers', customer) }, key) : key), usageCells(r));
  }
  const content = loaded(useData('usage/top', period && `${period}&by=${by}&limit=${BUSIEST}`), ({ rows, total }) => [
    rows.length
      ? table('busiest', [t('th', sentence(by.join(', ')).slice(0, -1)), usageHeads()], rows.map(row))
      : nothing('No requests in this period.'),
    total > rows.length && t('p.why.after', `and ${num(total - rows.length)} more`),
  ]);
  return t('section', t('h2', 'Top usage', t('span.per', ' across all gateways')), content);
}

const usageHeads = () => [t('th.num', 'Admitted'), t('th.num', 'Not admitted'), t('th.num.rare', 'Server errors')];

/** @param {Partial<Record<Measure, number>>} usage */
const usageCells = ({ requests, refused, errors }) => [
  t('td.num', num(requests)),
  t('td.num', { class: refused && 'limited' }, num(refused)),
  t('td.num.rare', { class: errors && 'failed' }, percent(errors && requests ? errors / requests : errors)),
];

function Gaps() {
  /** @param {Gap} gap */
  const row = gap =>
    t(
      'li',
      t(
        'div.line',
        t('span.grow', name(gap.gateway, 'key'), t('span.tag', gap.accepted ? 'accepted' : gap.kind)),
        gap.id && !gap.accepted && act(accept(gap)),
      ),
      t('p', { class: gap.accepted ? 'why' : 'failed' }, sentence(gap.detail)),
      t(
        'p.why',
        gap.accepted
          ? ['By ', name(gap.accepted.by), ', ', when(gap.accepted.at), ': ', t('q', gap.accepted.note)]
          : gap.fix && sentence(gap.fix),
      ),
    );
  return loaded(useData('usage/gaps', 'all=true'), ({ gaps }) => {
    const openFirst = gaps.toSorted((a, b) => +!!a.accepted - +!!b.accepted);
    return gaps.length ? t('ul.keys.gaps', openFirst.map(row)) : nothing('No gaps. All usage has been recorded.');
  });
}

/** @type {(gap: Gap) => import('./dialog.js').Action} */
const accept = gap => ({
  label: 'Accept',
  title: `Accept the usage gap on ${gap.gateway}`,
  stake: `Invoices will be considered complete without ${gap.requests ? count(gap.requests, 'request') : 'this usage'}. If the usage is recovered later, it will still be counted.`,
  diff: [{ path: `gaps.${gap.id}`, old: 'open', new: 'accepted' }],
  needsNote: true,
  request: () => ['POST', path`usage/gaps/accept?id=${gap.id ?? ''}`],
  final: 'Reports will list the gap with your name and reason.',
  done: 'Gap accepted.',
});
