// How full is a pool, and which tenants get its work?
import { name, prose, t, table } from './el.js';
import { count, num, percent, perSecond, span } from './format.js';
import { gauge } from './gauge.js';

/**
 * Returns the fleet's numbers if the gateways share the pool's permits. A gateway's own permits follow its demand.
 * @type {(pool: Pool | ExplainedPool) => {limit: number, in_flight: number, waiting: number}}
 */
export const permitsOf = pool =>
  pool.queue?.fleet ?? { limit: pool.seats, in_flight: pool.seats_in_use, waiting: pool.waiting };

/** @param {Pool} pool */
export function poolGauge(pool) {
  const { limit, in_flight, waiting } = permitsOf(pool);
  const size = Math.max(1, limit);
  return gauge({ used: in_flight / size, over: waiting / size, kind: 'noroom' });
}

/** @param {Pool | ExplainedPool} pool */
export function permitsInUse(pool) {
  const { limit, in_flight } = permitsOf(pool);
  return `${num(in_flight)} of ${num(limit)} ${pool.queue?.fleet ? 'shared ' : ''}permits in use`;
}

/** Says whether an adaptive limit is holding the pool's requests back, and why. @param {Pool} pool */
export const overloadNote = ({ queue }) =>
  queue?.overload && t('p.overload', { class: queue.overload.state === 'open' && 'why' }, prose(queue.overload.text));

/** @param {Seats} pool */
export const pauseNote = ({ pause }) =>
  pause && t('p.limited', `Paused after a 429 from a server: ${span(pause.left_ms)} left, ${pause.waiting} waiting.`);

/** Says which gateways share a pool's permits. @param {Pool | ExplainedPool} pool */
export function sharing({ seats, queue }) {
  const fleet = queue?.fleet;
  if (!fleet) return null;
  const coordinator = fleet.coordinator ? ['coordinated by ', name(fleet.coordinator)] : 'without a coordinator';
  return t(
    'p.why.sharing',
    `${count(fleet.gateways, 'gateway')}, `,
    coordinator,
    `. This gateway has ${count(seats, 'permit')}.`,
  );
}

/** @param {string} tenant a value of queue.by */
export const tenantName = tenant => (tenant ? name(tenant, 'key') : t('span.why', 'no value'));

/** Sorts tenants by their share of the work or of the refusals, whichever is larger. @param {Tenant[]} tenants */
const heaviestFirst = tenants => {
  const refused = tenants.reduce((sum, t) => sum + (t.refused ?? 0), 0);
  /** @param {Tenant} t */
  const weight = t => Math.max(t.share, (t.refused ?? 0) / Math.max(1, refused));
  return tenants.toSorted((a, b) => weight(b) - weight(a));
};

/** The tenants' numbers are averages, so their waiters are shares. The pool's row has the count. @param {Tenant[]} tenants */
export function tenantTable(tenants) {
  const queued = tenants.reduce((sum, tenant) => sum + (tenant.waiting ?? 0), 0);
  const rows = heaviestFirst(tenants).map(({ name: id, share, permits, waiting = 0, refused = 0 }) =>
    t(
      'tr',
      { key: id },
      t('th', tenantName(id)),
      t('td.rare', permits > 0 && gauge({ used: share })),
      t('td.num', permits > 0 ? percent(share) : '–'),
      t('td.num.rare', permits > 0 ? num(permits) : '–'),
      t('td.num', percent(waiting && waiting / queued)),
      t('td.num', { class: refused > 0 && 'noroom' }, perSecond(refused)),
    ),
  );
  const heads = [
    t('th', 'Tenant'),
    t('th.wide.rare', 'Recent work'),
    t('th.num', 'Work'),
    t('th.num.rare', 'Permits'),
    t('th.num', 'Queue'),
    t('th.num', 'Shed'),
  ];
  return table('tenants', heads, rows);
}
