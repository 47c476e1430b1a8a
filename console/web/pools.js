// Which endpoints are out, why, and how full is each pool?

import { useAdmin, useData } from './api.js';
import { act } from './dialog.js';
import { href, name, nothing, path, t, table } from './el.js';
import { age, count, ms, num, percent, span } from './format.js';
import { gauge } from './gauge.js';
import { useLayoutEffect, useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { loaded, problemRow, useFocus, useOrder, useSearch } from './parts.js';
import { overloadNote, permitsInUse, permitsOf, poolGauge, sharing, tenantTable } from './permits.js';
import { poolWaits } from './waits.js';

/** @typedef {Pool & {level: number, problem?: Problem}} RankedPool */

const FIRST_ROWS = 8;
const SIGNALS = {
  cpu: 'CPU',
  memory: 'Memory',
  host_cpu: 'Host CPU',
  host_memory: 'Host memory',
  inflight: 'In flight',
  endpoints: 'Endpoints',
  peers: 'Other gateways',
};

/** @param {Endpoint} e */
export const isWell = e => e.state === 'healthy' && e.breaker === 'closed';

/** @param {Endpoint} e */
export const isOut = e => !isWell(e) && e.state !== 'draining';

/** Returns the pools with the gateway's verdict on each, the worst first. @param {string} within see useOrder */
export function useRankedPools(within) {
  const problems = useData('status').value?.problems;
  const pools = (useData('pools').value ?? []).map(pool => {
    const problem = problems?.find(p => p.href === href('pools', pool.name));
    return { ...pool, problem, level: problem?.level ?? 0 };
  });
  return useOrder(pools, within, (a, b) => b.level - a.level);
}

/** @param {{item: string}} props */
export function Pools({ item }) {
  const search = useSearch('Pool or address');
  const sections = useRankedPools('.pool').flatMap(pool => {
    const found = search.matches(pool.name) ? undefined : pool.endpoints.filter(e => search.matches(e.address));
    return found?.length === 0 ? [] : h(PoolSection, { key: pool.name, pool, found, here: pool.name === item });
  });
  const problems = useData('status').value?.problems.filter(p => p.href === '#/pools') ?? []; // of no single pool
  const failing = problems.length > 0 && t('ul.problems', problems.map(problemRow));
  const list = [
    t('h1', 'Pools'),
    failing,
    h(Load, {}),
    t('div.tools', search.field),
    sections.length ? sections : nothing('No matching pools.'),
  ];
  return t(
    'div.inner',
    loaded(useData('pools'), pools => (pools.length ? list : firstPool())),
  );
}

const firstPool = () =>
  t(
    'div.narrow',
    t('h1', 'No pools'),
    t('p', 'This gateway responds to all requests directly. To proxy them, add a pool to the configuration:'),
    t('pre', 'pools:\n  - {name: api, endpoints: [{address: "127.0.0.1:9001"}]}'),
  );

function Load() {
  const { load, load_threshold: threshold } = useData('backpressure').value ?? {};
  if (!load?.known) return null;
  const signals = Object.entries(SIGNALS).map(([id, label]) => {
    const signal = load.signals[id];
    if (!signal?.known || signal.off) return null;
    return t('li', t('span', label), gauge({ used: signal.load, over: signal.load - 1, kind: 'noroom' }));
  });
  const level = t('strong', { class: load.level >= 1 && 'failed' }, percent(load.level));
  return t(
    'div.load',
    t('p', 'This gateway’s load is ', level, !!threshold && ` (threshold: ${percent(threshold)})`),
    t('ul', signals),
  );
}

/** @param {Seats} pool */
export const pauseNote = ({ pause }) =>
  pause && t('p.limited', `Paused after a 429 from a server: ${span(pause.left_ms)} left, ${pause.waiting} waiting.`);

/** A healthy pool stays folded. @param {{pool: RankedPool, found?: Endpoint[], here: boolean}} props */
function PoolSection({ pool, found, here }) {
  const admin = useAdmin();
  const [length, setLength] = useState(0);
  const unwell = pool.endpoints.filter(e => !isWell(e)).length;
  const needed = here || pool.level || unwell ? Math.max(FIRST_ROWS, unwell) : 0;
  useLayoutEffect(() => setLength(n => Math.max(n, needed)), [needed]);
  // A host name stands for all of its addresses, so a row that shares one goes by its address.
  const distinct = (/** @type {Endpoint} */ e) =>
    pool.endpoints.some(o => o !== e && o.name === e.name) ? { ...e, name: e.address } : e;
  const endpoints = useOrder(
    pool.endpoints.map(distinct),
    '.endpoints',
    (a, b) => +isOut(b) - +isOut(a) || +isWell(a) - +isWell(b),
  );
  const rows = (found?.map(distinct) ?? endpoints.slice(0, length)).map(e => endpointRow(pool, e, admin));
  const hidden = found ? 0 : endpoints.length - rows.length;
  const tenants = useData('status').value?.tenants?.[pool.name];
  const { waiting } = permitsOf(pool);
  const queued = Object.entries((pool.queue?.fleet ?? pool.queue)?.waiting_by_priority ?? {}).flatMap(
    ([priority, n]) => (n ? `${n} ${priority}` : []),
  );
  const heads = [
    t('th', 'Endpoint'),
    t('th', 'State'),
    t('th.num', 'In flight'),
    t('th.num', 'Latency'),
    t('th.num', 'Failures'),
    admin && t('th', t('span.unseen', 'Actions')),
  ];
  const verdict = pool.problem && t(`span.is.level${pool.level}`, ` ${pool.problem.title[1]}`);
  return t(
    `section.pool.level${pool.level}`,
    t(
      'header',
      t('h2', { ref: useFocus(here), tabIndex: -1 }, name(pool.name), verdict),
      t('p.why', pool.problem?.why),
    ),
    pauseNote(pool),
    poolGauge(pool),
    t(
      'p.seats',
      permitsInUse(pool),
      waiting > 0 && ['; ', t('strong.noroom', `${num(waiting)} waiting`), ` (${queued.join(', ')})`],
    ),
    rows.length > 0 && [poolWaits(pool), overloadNote(pool), sharing(pool), tenants && tenantTable(tenants)],
    rows.length > 0 && table('endpoints', heads, rows),
    hidden > 0 &&
      t(
        'button',
        { class: !rows.length && 'fold', onClick: () => setLength(Infinity) },
        rows.length ? `Show ${hidden} more` : count(hidden, 'healthy endpoint') + (tenants ? ', plus tenants' : ''),
      ),
    rows.length === 0 && [poolWaits(pool), overloadNote(pool)],
  );
}

/** @type {(pool: RankedPool, e: Endpoint, admin: boolean) => import('./el.js').Child} */
const endpointRow = (pool, e, admin) => {
  const failing = e.rate_1m?.requests ? Math.min(1, e.rate_1m.failures / e.rate_1m.requests) : null;
  const retry = Date.parse(e.retry_at ?? '') - Date.now();
  const state = e.state === 'healthy' ? `breaker ${e.breaker.replace('_', ' ')}` : e.state;
  const why = [
    e.state !== 'healthy' && ` for ${age(e.since)}`,
    e.reason && `: ${e.reason}`,
    retry > 0 && `; retrying in ${span(retry)}`,
  ];
  return t(
    'tr',
    { key: e.name },
    t('th', name(e.address, 'key'), e.zone && t('span.per', ` ${e.zone}`)),
    isWell(e)
      ? t('td.statecell.well', 'healthy')
      : t('td.statecell', t('strong', { class: isOut(e) && 'failed' }, state), t('span.why', why)),
    t('td.num', { 'data-label': 'In flight' }, num(e.in_flight)),
    t('td.num', { 'data-label': 'Latency' }, ms(e.ewma_ms)),
    t('td.num', { 'data-label': 'Failures', class: Number(failing) > 0.05 && 'failed' }, percent(failing)),
    admin && t('td.act', act(drain(pool, e))),
  );
};

/** @type {(pool: Pool, e: Endpoint) => import('./dialog.js').Action} */
const drain = (pool, e) => {
  const url = path`pools/${pool.name}/endpoints/${e.name}`;
  if (e.state === 'draining') {
    const request = () => /** @type {import('./dialog.js').Request} */ (['POST', `${url}/ready`]);
    return {
      label: 'Return to service',
      title: `Return ${e.name} to service`,
      stake: 'The endpoint will start receiving requests again.',
      request,
      done: `${e.name} is back in service.`,
    };
  }
  let stake = 'The endpoint will stop receiving new requests.';
  if (isWell(e) && permitsOf(pool).waiting) stake += ' The pool is already full.';
  if (isWell(e) && pool.endpoints.filter(isWell).length === 1) stake += ' This is the last healthy endpoint.';
  return {
    label: 'Drain',
    title: `Drain ${e.name}`,
    stake,
    request: () => ['POST', `${url}/drain`],
    done: `${e.name} is draining.`,
  };
};
