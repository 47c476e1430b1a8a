// A fleet that sells an API in plans, with customers, an abuser and an anomaly.
import { load, startGateway, startMembers, times, until, upstream } from './rig.js';

const HOUR = 3600e3;
const LEARNED_HOURS = 50;
const CUSTOMERS = {
  acme: 'gold',
  globex: 'gold',
  initech: 'free',
  hooli: 'free',
  umbrella: 'free',
  'ada@example.com': 'gold',
};

export const ABUSER = '203.0.113.7';
export const NEIGHBOUR = '198.51.100.4';
export const PAST_DAYS = 30;
export const CROWD = 100000;

export const keyOf = customer => `key-of-${customer}-0123456789`;

const perCustomer = { dimensions: ['customer'], scope: 'cluster', routes: ['orders'] };

const shopConfig = async () => ({
  trusted_proxies: ['127.0.0.1/32'],
  alerts: {
    after: '0s',
    resolve_after: '1s',
    // A customer's quota raises an alert only if a receiver names that kind.
    receivers: [
      { name: 'sales', type: 'webhook', url: `http://${(await upstream()).address}/`, kinds: ['quota_running_out'] },
    ],
  },
  analytics: { interval: '1h' },
  pools: [{ name: 'app', endpoints: [await upstream(), await upstream()] }],
  routes: [
    { name: 'orders', match: { path: '/orders/*' }, pool: 'app', auth: { require: ['key'] } },
    { name: 'login', match: { path: '/login' }, pool: 'app' },
    { name: 'status', match: { path: '/status', methods: ['GET'] }, respond: { body: 'ok' } },
  ],
  policies: [
    { ...perCustomer, name: 'rate', limit: 500, window: '1s' },
    { ...perCustomer, name: 'monthly', algorithm: 'quota', limit: 20, window: 'month' },
  ],
  plans: [
    { name: 'free' },
    {
      name: 'gold',
      limits: { rate: { limit: 1000 }, monthly: { limit: 100000 } },
      fee: { amount: 49, currency: 'EUR' },
      prices: [{ name: 'calls', currency: 'EUR', price: 0.01 }],
    },
  ],
  switches: [
    { name: 'new-checkout', share: '10%', by: 'customer', routes: ['orders'] },
    { name: 'passkeys', routes: ['login'] },
  ],
});

/** Returns the requests of acme on an earlier day: it grows, and rests two days a week. */
export const usedOn = daysAgo =>
  Math.round((4000 - 70 * daysAgo + 300 * Math.sin(daysAgo * 5)) * (daysAgo % 7 > 4 ? 0.35 : 1));

const pastRow = (customer, requests, refused = 0) => ({
  customer,
  route: 'orders',
  policy: ',rate',
  requests,
  units: requests,
  refused,
  time: requests * 18e6,
});

const pastMonth = () =>
  times(PAST_DAYS, i => {
    const used = usedOn(i + 1);
    const rows = [pastRow('acme', used, Math.max(0, used - 3500)), pastRow('globex', 150 + (used % 40))];
    return { at: new Date(Date.now() - (i + 1) * 24 * HOUR), rows };
  });

/** Starts the fleet. Its analytics run on the replay clock, so that two days of requests take seconds. */
export async function startShop() {
  const began = new Date(Math.floor(Date.now() / HOUR - LEARNED_HOURS - 1) * HOUR);
  const gateways = await startMembers(await shopConfig(), {
    env: { WEIR_REPLAY_CLOCK: began.toISOString() },
    past: pastMonth(),
  });
  const rows = Object.entries(CUSTOMERS).map(([name, plan]) => `${name},${plan},${keyOf(name)},production`);
  await gateways[0].api('api-keys/import', 'POST', ['customer,plan,key,name', ...rows].join('\n'));
  await gateways[0].api('policies', 'POST', {
    name: 'logins',
    scope: 'local', // The console must fold each gateway's own counter into one row.
    dimensions: ['ip'],
    limit: 2,
    window: '1s',
    routes: ['login'],
  });

  let sent = 0;
  const shop = {
    gateways,
    /** Waits until all gateways have the latest change. */
    settled: () =>
      until('the change arrives', async () => {
        const control = await gateways[0].api('control');
        return control.gateways.filter(g => g.applied === control.revision).length === gateways.length;
      }),
    /** Sends requests with a customer's key to the gateways in turn, and returns how many pass. */
    async order(customer, count, key = keyOf(customer)) {
      let passed = 0;
      for (let i = 0; i < count; i++)
        if ((await gateways[sent++ % 3].status('/orders/1', { 'x-api-key': key })) === 200) passed++;
      return passed;
    },
    /** Lets an hour pass in which globex sends some requests. */
    async hour(requests) {
      await shop.order('globex', requests);
      await Promise.all(gateways.map(gateway => gateway.api('analytics/step', 'POST')));
    },
    /** Keeps two addresses over the limit of logins, at all gateways. */
    abuse: () =>
      load(gateways, [...times(4, () => ABUSER), ...times(3, () => NEIGHBOUR)], () => '/login', 'x-forwarded-for'),
  };
  await shop.settled();
  for (let hour = 0; hour < LEARNED_HOURS; hour++)
    await shop.hour(Math.round(6 + 3 * Math.sin((hour / 24) * 2 * Math.PI)));
  await shop.hour(150);
  return shop;
}

/** One gateway with 100,000 customers. Each has an API key, and all but one have usage. */
export async function startCrowd() {
  const names = times(CROWD - 1, i => `customer-${String(i).padStart(5, '0')}`);
  const past = [{ at: new Date(Date.now() - 24 * HOUR), rows: names.map((name, i) => pastRow(name, i + 1)) }];
  const gateway = await startGateway('crowd', await shopConfig(), { past });
  await gateway.api(
    'api-keys/import?plan=free',
    'POST',
    ['customer,key', ...[...names, 'mer'].map(name => `${name},${keyOf(name)}`)].join('\n'),
  );
  return gateway;
}
