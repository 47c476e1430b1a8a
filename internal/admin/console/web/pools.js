// How is each server doing?

import { useAdmin, useData } from './api.js';
import { act } from './dialog.js';
import { figure, href, name, nothing, path, prose, t } from './el.js';
import { age, count, ms, num, percent, span } from './format.js';
import { h } from './lib/preact.js';
import { loaded, Problems, useFirst, useFocus, useOrder, useSearch } from './parts.js';
import { permitsOf } from './permits.js';
import { poolWaits } from './waits.js';

/** @typedef {Pool & {level: number, problem?: Problem}} RankedPool */

/** More servers than this would slow each redraw. */
const FIRST_ROWS = 1000;

/** Also lists the endpoints that only other gateways have, and removed ones that are still in use. */
const ALL = 'all=true';

/** The share of errors from which a server counts as failing. */
const FAILING = 0.05;

/** @param {Endpoint} e */
export const isWell = e => e.verdict === 'healthy';

/** @param {Endpoint} e */
const isOut = e => !['healthy', 'draining', 'removed'].includes(e.verdict);

/** Gives an endpoint the fleet's figures. Its state and times stay this gateway's. @type {(e: Endpoint) => Endpoint} */
const ofFleet = e => ({ ...e, ...e.fleet });

/** The verdicts that count for the alert pool_down. @param {Endpoint} e */
export const isDown = e => ['down', 'unhealthy', 'ejected'].includes(e.verdict);

/** Returns the share of the last minute's attempts that failed, or null without any. @param {Endpoint[]} endpoints */
export function errorShare(...endpoints) {
  const failures = endpoints.reduce((sum, e) => sum + (e.rate_1m?.failures ?? 0), 0);
  const requests = requestRate(...endpoints);
  return requests ? Math.min(1, failures / requests) : null;
}

/** @param {Endpoint[]} endpoints */
export const requestRate = (...endpoints) =>
  endpoints.some(e => e.rate_1m) ? endpoints.reduce((sum, e) => sum + (e.rate_1m?.requests ?? 0), 0) : null;

/** @param {number | null} share */
export const errorCell = share => figure('Errors', percent(share), Number(share) > FAILING && 'failed');

/** Ranks a server: one that is out, one that fails, one that is drained, and then the others. @param {Endpoint} e */
function trouble(e) {
  if (!isWell(e)) return isOut(e) ? 3 : 1;
  return Number(errorShare(e)) > FAILING || e.fleet?.disagreement ? 2 : 0;
}

/**
 * Returns the pools with the fleet's figures and their problems on some pages, the worst first.
 * @param {string} within see useOrder
 * @param {string[]} views
 * @param {string} [query] of the call that lists the pools
 * @returns {RankedPool[]}
 */
export function useRankedPools(within, views, query) {
  const problems = new Map(
    useData('status')
      .value?.problems.toReversed()
      .map(p => [p.href, p]),
  );
  const pools = (useData('pools', query).value ?? []).map(pool => {
    const endpoints = pool.endpoints.map(ofFleet);
    const problem = views.map(view => problems.get(href(view, pool.name))).find(Boolean);
    const worst = views.includes('pools') ? Math.max(0, ...endpoints.map(trouble)) : 0;
    return { ...pool, endpoints, problem, level: problem?.level ?? 0, worst };
  });
  return useOrder(pools, within, (a, b) => b.level - a.level || b.worst - a.worst);
}

/** A pool's name with its problem. @param {{pool: RankedPool, here: boolean}} props */
function PoolTitle({ pool, here }) {
  const verdict = pool.problem && t(`span.is.level${pool.level}`, ` ${pool.problem.title[1]}`);
  return [
    t('h2', { ref: useFocus(here), tabIndex: -1 }, name(pool.name), verdict),
    pool.problem && t('p.why', prose(pool.problem.why)),
  ];
}

/** @param {{item: string}} props */
export function Pools({ item }) {
  const admin = useAdmin();
  const search = useSearch('Pool or address');
  const first = useFirst(FIRST_ROWS);
  const reading = useData('pools', ALL);
  const found = useRankedPools('.endpoints', ['pools'], ALL).flatMap(pool => {
    const endpoints = pool.endpoints.filter(e => search.matches(pool.name) || search.matches(e.address));
    return endpoints.length || search.matches(pool.name) ? { pool, endpoints } : [];
  });
  const poolOfEachRow = found.flatMap(({ pool, endpoints }) => Array(Math.max(1, endpoints.length)).fill(pool));
  const [shown, more] = first(poolOfEachRow);
  const room = Map.groupBy(shown, pool => pool);
  const bodies = found.flatMap(({ pool, endpoints }) => {
    const here = pool.name === item;
    const length = here ? Infinity : room.get(pool)?.length;
    return length ? h(Servers, { key: pool.name, pool, endpoints, length, here, admin }) : [];
  });
  const heads = [
    t('th', 'Endpoint'),
    t('th.statecell', 'State'),
    t('th.breaker', 'Breaker'),
    ['Requests/s', 'Errors', 'Latency', 'In flight', 'Streams'].map(label => t('th.num', label)),
    admin && t('th.act', t('span.unseen', 'Actions')),
  ];
  const list = [
    t('h1', 'Pools'),
    t('p.why.after', coverage(reading.value?.[0])),
    h(Problems, { view: 'pools' }),
    t('div.tools', search.field),
    bodies.length
      ? t('table.rows.endpoints.stacked', { role: 'table' }, t('thead', t('tr', heads)), bodies)
      : nothing('No matching pools.'),
    more,
  ];
  return t(
    'div.inner',
    loaded(reading, pools => (pools.length ? list : firstPool())),
  );
}

/** Says which gateways the numbers include. @param {Pool | undefined} pool */
function coverage(pool) {
  const gateways = pool?.gateways ?? 1;
  const whose = gateways > 1 ? `the totals of ${gateways} gateways` : 'this gateway’s';
  const missing = pool?.missing_gateways?.map(m => `${m.gateway} ${m.reason}`).join('; ');
  return [
    `The endpoints’ numbers are ${whose}, and rates cover the last minute.`,
    missing && t('strong', ` They are incomplete: ${missing}.`),
  ];
}

const firstPool = () =>
  t(
    'div.narrow',
    t('h1', 'No pools'),
    t('p', 'This gateway responds to all requests directly. To proxy them, add a pool to the configuration:'),
    t('pre', 'pools:\n  - {name: api, endpoints: [{address: "127.0.0.1:9001"}]}'),
  );

/** @param {{pool: RankedPool, endpoints: Endpoint[], length: number, here: boolean, admin: boolean}} props */
function Servers({ pool, endpoints, length, here, admin }) {
  // A host name stands for all of its addresses, so a row that shares one goes by its address.
  const byName = Map.groupBy(pool.endpoints, e => e.name);
  const distinct = endpoints.map(e => (byName.get(e.name)?.length === 1 ? e : { ...e, name: e.address }));
  const sorted = useOrder(distinct, '.endpoints', (a, b) => trouble(b) - trouble(a));
  const title = t('td', { colSpan: 8 + +admin }, h(PoolTitle, { pool, here }), poolWaits(pool));
  return t(
    'tbody.pool',
    t('tr.group', title),
    sorted.slice(0, length).map(e => endpointRow(pool, e, admin)),
  );
}

/** @type {(pool: RankedPool, e: Endpoint, admin: boolean) => import('./el.js').Child} */
const endpointRow = (pool, e, admin) => {
  const retry = Date.parse(e.retry_at ?? '') - Date.now();
  const why = [e.reason && `: ${e.reason}`, retry > 0 && `; retrying in ${span(retry)}`];
  const disagreement = e.fleet?.disagreement;
  const streams = e.fleet?.streams ?? 0;
  const since = !disagreement && (e.state === 'healthy' ? e.failing_since : e.since);
  const isClosed = e.breaker === 'closed';
  const where = [e.address !== e.name && e.address, e.zone].filter(Boolean).join(', ');
  return t(
    'tr.server',
    { key: e.name },
    t('th', name(e.name, 'key'), where && t('span.per', ` ${where}`)),
    t(
      'td.statecell',
      { class: isWell(e) && !disagreement && 'well' },
      isWell(e) ? 'healthy' : t('strong', { class: isOut(e) && 'failed' }, e.verdict),
      t('span.why', !isWell(e) && since && ` for ${age(since)}`, why),
      disagreement && t('div.why', `Gateways disagree: ${disagreement}`),
    ),
    t(
      'td.breaker',
      { 'data-label': 'Breaker', class: isClosed && 'well' },
      isClosed ? 'closed' : t('strong.failed', e.breaker.replace('_', ' ')),
    ),
    figure('Requests/s', num(requestRate(e))),
    errorCell(errorShare(e)),
    figure('Latency', ms(e.ewma_ms)),
    figure('In flight', num(e.in_flight)),
    figure('Streams', num(streams)),
    admin &&
      t(
        'td.act',
        e.state !== 'absent' && act(drain(pool, e)),
        e.state === 'draining' && streams > 0 && act(closeStreams(pool, e, streams)),
      ),
  );
};

const NO_REOPENING = 'Closed streams stay closed, but you can return the endpoint to service.';

/** @type {(pool: Pool, e: Endpoint, streams: number) => import('./dialog.js').Action} */
const closeStreams = (pool, e, streams) => ({
  label: 'Close streams',
  title: `Close the streams of ${e.name}`,
  stake: `This closes ${count(streams, 'stream')} on all gateways. Clients that reconnect will reach another endpoint.`,
  request: () => ['POST', `${path`pools/${pool.name}/endpoints/${e.name}`}/drain?close_streams=true`],
  diff: [{ path: `pools.${pool.name}.endpoints.${e.name}.streams`, old: streams, new: 0 }],
  final: NO_REOPENING,
  done: `The streams of ${e.name} are closing.`,
});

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
  const isLast = isWell(e) && !pool.endpoints.some(other => other.address !== e.address && isWell(other));
  let stake = 'The endpoint will stop receiving new requests.';
  if (isWell(e) && permitsOf(pool).waiting) stake += ' The pool is already full.';
  if (isLast) stake += ' This is the last healthy endpoint.';
  const options = [
    ['', 'Leave them open'],
    ['close', 'Close them'],
  ];
  const streams = e.fleet?.streams;
  return {
    label: 'Drain',
    title: `Drain ${e.name}`,
    stake,
    fields: streams ? [{ name: 'streams', label: count(streams, 'open stream'), options }] : undefined,
    request: values => ['POST', `${url}/drain${values.streams ? '?close_streams=true' : ''}`],
    final: values => (values.streams ? NO_REOPENING : ''),
    done: `${e.name} is draining.`,
  };
};
