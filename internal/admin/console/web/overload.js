// What is full, and what does the gateway do about it?

import { useData } from './api.js';
import { ChangeSettings, settingFacts } from './backpressure.js';
import { figure, href, name, nothing, prose, t, table } from './el.js';
import { allowance, byteRate, ms, num, percent, perSecond } from './format.js';
import { gauge } from './gauge.js';
import { h } from './lib/preact.js';
import { heading, loaded, Problems, useFirst, useFocus } from './parts.js';
import { overloadNote, pauseNote, permitsOf, poolGauge, sharing, tenantTable } from './permits.js';
import { useRankedPools } from './pools.js';

/** @import { Child } from './el.js' */

const FIRST_ROWS = 60;

/** Each signal's label, and the format of its value. @type {Record<string, [string, import('./format.js').Format]>} */
const SIGNALS = {
  cpu: ['CPU', percent],
  memory: ['Memory', percent],
  host_cpu: ['Host CPU', percent],
  host_memory: ['Host memory', percent],
  network: ['Network', byteRate],
  inflight: ['Requests in flight', num],
  queue_delay: ['Queue delay', seconds => (seconds ? ms(1000 * seconds) : '0')],
  endpoints: ['Endpoints', percent],
  peers: ['Other gateways', percent],
};

/** @param {{item: string}} props */
export function Overload({ item }) {
  const page = loaded(useData('backpressure'), section => [
    t('div.title', t('h1', 'Overload'), h(ChangeSettings, { section })),
    h(Problems, { view: 'overload' }),
    t(
      'div.two.even',
      t('section.load', t('h2', 'Load'), load(section)),
      t('section', t('h2', 'Settings'), settingFacts(section)),
    ),
    h(Queues, { item }),
    h(AdaptiveLimits, {}),
    section.shaping && t('section', heading('Bandwidth'), bandwidth(section.shaping)),
  ]);
  return t('div.inner', page);
}

/** @type {(load: Backpressure['load'], id: string) => [string, import('./format.js').Format]} */
const describeSignal = (load, id) =>
  load.signals?.[id]?.share ? ['Permits and queue in use', percent] : (SIGNALS[id] ?? [id, num]);

/** Names the signal that has filled the gateway or a pool. @param {Backpressure['load']} load */
function worstSignal(load) {
  if (load.level < 1 || !load.worst) return undefined;
  const [label] = describeSignal(load, load.worst);
  return [` The bottleneck is “${label}”`, load.worst_pool && [', in pool ', name(load.worst_pool)], '.'];
}

/** @param {Backpressure} section */
function load({ load, load_threshold: threshold }) {
  const rows = Object.keys(SIGNALS).flatMap(id => {
    const signal = load.signals?.[id];
    const [label, format] = describeSignal(load, id);
    if (!signal?.known && !signal?.error) return [];
    const bar = signal.off ? t('span.why', 'off') : gauge({ used: signal.load, over: signal.load - 1, kind: 'noroom' });
    return t(
      'tr',
      t('th', label),
      t('td', signal.error ? t('span.why', signal.error) : bar),
      t('td.num', signal.error ? '–' : format(signal.value)),
    );
  });
  const level = t('strong', { class: load.level >= 1 && 'failed' }, percent(load.level));
  const limit = !!threshold && ` (threshold: ${percent(threshold)})`;
  return [
    load.known
      ? t('p', 'This gateway’s load is ', level, limit, '.', worstSignal(load))
      : t('p.why', 'The load has no effect, because no setting depends on it.'),
    load.degraded?.length > 0 && t('p.noroom', `Turned off under load: ${load.degraded.join(', ')}.`),
    rows.length > 0 && table('signals', [t('th', 'Signal'), t('th.wide', 'Load'), t('th.num', 'Value')], rows),
  ];
}

/** @param {{item: string}} props */
function Queues({ item }) {
  const tenants = useData('status').value?.tenants;
  const pools = useRankedPools('.queues', ['overload']);
  const [shown, more] = useFirst(FIRST_ROWS)(pools);
  const asked = pools.slice(shown.length).filter(pool => pool.name === item);
  const bodies = [...shown, ...asked].map(pool => queue(pool, tenants?.[pool.name], pool.name === item));
  const heads = [
    t('th', 'Pool'),
    t('th.wide', 'Permits and queue'),
    ['In use', 'Waiting', 'Shedding', 'Demand', 'Forecast'].map(label => t('th.num', label)),
  ];
  return t(
    'section',
    heading('Pools'),
    t(
      'p.why',
      'Shedding, tenants and shared permits cover all gateways. The other numbers are this gateway’s. ',
      'Demand is the permits that its traffic needs, and the forecast is the peak in the next ten minutes.',
    ),
    loaded(useData('pools'), () =>
      pools.length
        ? [t('table.rows.queues.stacked', { role: 'table' }, t('thead', t('tr', heads)), bodies), more]
        : nothing('No pools.'),
    ),
  );
}

/** @type {(counts: Record<string, number>, format: (x: number) => string) => string} */
const byPriority = (counts, format) =>
  ['critical', 'high', 'normal', 'low'].flatMap(id => (counts[id] ? `${format(counts[id])} ${id}` : [])).join(', ');

/** @type {(pool: import('./pools.js').RankedPool, tenants: Tenant[] | undefined, here: boolean) => Child} */
const queue = (pool, tenants, here) => {
  const { limit, in_flight, waiting } = permitsOf(pool);
  const queued = byPriority((pool.queue?.fleet ?? pool.queue)?.waiting_by_priority ?? {}, num);
  const notes = [
    pool.problem && problemNote(pool.problem),
    queued && t('p.why', `Waiting by priority: ${queued}.`),
    pauseNote(pool),
    overloadNote(pool),
    sharing(pool),
    tenants && t('details', { open: here || pool.level > 0 }, t('summary', 'Tenants'), tenantTable(tenants)),
  ].filter(Boolean);
  return t(
    'tbody.pool',
    { key: pool.name },
    t(
      'tr',
      t('th', h(PoolLink, { pool, here })),
      t('td.bar', poolGauge(pool)),
      figure('In use', `${num(in_flight)} of ${num(limit)}`),
      figure('Waiting', num(waiting), waiting > 0 && 'noroom'),
      figure('Shedding', byPriority(pool.shedding ?? {}, perSecond) || '0/s', pool.shedding && 'noroom shed'),
      figure('Demand', num(pool.demand)),
      figure('Forecast', num(pool.demand_forecast)),
    ),
    notes.length > 0 && t('tr.notes', t('td', { colSpan: 7 }, notes)),
  );
};

/** Leaves out the title's count of waiters, which is from another moment than the row's. @param {Problem} problem */
const problemNote = ({ level, title: [subject, rest, prefix], why }) =>
  t('p', t(`strong.is.level${level}`, prefix, name(subject), ` ${rest.split(':')[0]}`), '. ', prose(why));

/** @param {{pool: Pool, here: boolean}} props */
const PoolLink = ({ pool, here }) => t('a', { ref: useFocus(here), href: href('pools', pool.name) }, name(pool.name));

function AdaptiveLimits() {
  const adaptive = useData('policies').value?.filter(p => p.adaptive) ?? [];
  const sorted = adaptive.toSorted((a, b) => Number(a.adaptive?.factor) - Number(b.adaptive?.factor));
  const [shown, more] = useFirst(FIRST_ROWS)(sorted);
  const rows = shown.map(p => {
    const { limit, factor = 1, signal, pool } = p.adaptive ?? {};
    const cause = signal && [signal.replace('_', ' '), pool && [' of pool ', name(pool)]];
    return t(
      'tr',
      { key: p.name },
      t('th', t('a', { href: href('limits', p.name) }, name(p.name))),
      t('td.bar', gauge({ used: factor })),
      figure('Now', allowance(p, limit), factor < 1 && 'limited'),
      figure('Configured', allowance(p)),
      figure('Lowered by', cause || '–', 'shed'),
    );
  });
  const heads = [
    t('th', 'Policy'),
    t('th.wide', 'Share of its limit'),
    ['Now', 'Configured', 'Lowered by'].map(label => t('th.num', label)),
  ];
  if (!rows.length) return null;
  return t('section', heading('Adaptive rate limits'), table('adaptive stacked', heads, rows), more);
}

/** @param {Shaping[]} rules */
function bandwidth(rules) {
  const rows = rules.flatMap(rule =>
    (rule.overrides ?? [{ name: '–', rate: rule.rate, busy_flows: rule.flows }]).map(override =>
      t(
        'tr',
        t('th', name(rule.rule), t('span.per', ` ${rule.direction}`)),
        t('td.bar', name(override.name), override.when && t('p.why', name(`if ${override.when}`, 'key'))),
        figure('Rate', byteRate(override.rate)),
        figure('Flows', num(override.busy_flows)),
        figure('Limit for each', byteRate(override.flow_rate)),
      ),
    ),
  );
  const heads = [
    t('th', 'Shaping rule'),
    t('th.wide', 'Override'),
    ['Rate', 'Flows', 'Limit for each'].map(label => t('th.num', label)),
  ];
  return [t('p.why', 'The rates are this gateway’s, for the last second.'), table('bandwidth stacked', heads, rows)];
}
