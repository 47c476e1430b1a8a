// Edits of policies and backpressure in Chromium, beside a second admin. Each edit is judged by what clients get.
import assert from 'node:assert/strict';
import http from 'node:http';
import { click, confirm, count, go, inspect, login, page, runCases, see, seeDiff } from './page.js';
import { ADMIN, listen, SIZES, startGateway, startMembers, times, until } from './rig.js';

const LAPTOPS = [
  { width: 1280, height: 800 },
  { width: 1366, height: 768 },
];

/** The gateway that serves the console and the clients, and the one that the second admin uses. */
let mine;
let theirs;

/** The responses that the upstream holds back. */
const held = [];

async function start() {
  const server = http.createServer((request, response) => {
    if (request.url.endsWith('/hold')) held.push(response);
    else response.end('ok');
  });
  const endpoints = [{ address: await listen(server.unref()) }];
  const names = ['lowered', 'shared', 'typed', 'queued', 'switched', 'family', 'chat', 'filed', 'deleted'];
  [mine, theirs] = await startMembers({
    default_scope: 'local',
    dimensions: [{ name: 'tenant', from: 'header:x-tenant' }],
    backpressure: {
      load_shedding: { shedding_rate: 0 },
      queue: { by: 'tenant', max_wait: '30s', weights: [{ value: 'gold', weight: 4 }] },
    },
    pools: [
      { name: 'api', endpoints },
      { name: 'narrow', endpoints, connections: { max: 1 } },
    ],
    routes: [...names, 'narrow'].map(name => ({
      name,
      match: { path: `/${name}/*` },
      pool: name === 'narrow' ? name : 'api',
    })),
    policies: [{ name: 'filed', routes: ['filed'], limit: 9, window: '1h' }],
  });
}

let tenants = 0;

/** Returns how many requests of a new tenant pass. */
async function admitted(route, requests) {
  const headers = { 'x-tenant': `tenant-${++tenants}` };
  const statuses = await Promise.all(times(requests, () => mine.status(`/${route}/x`, headers)));
  return statuses.filter(status => status === 200).length;
}

const poll = () => page.evaluate('import("/console/api.js").then(api => api.refresh())');
const fill = (name, text) => page.fill(`dialog [name="${name}"]`, text);
const choose = (name, value) => page.selectOption(`dialog [name="${name}"]`, value);
const shownFields = () => page.$$eval('dialog [name]', all => all.map(field => field.name).join(' '));

/** Stores a policy by tenant on the route of the same name, and opens its page. */
async function open(name, keys) {
  await mine.api('policies', 'POST', { name, routes: [name], dimensions: ['tenant'], window: '1h', ...keys });
  await go(`limits/${name}`);
  await poll();
  await see('.detail h1', name);
}

const edit = () => click('.detail .title button', 'Edit');

/** Makes a change as the second admin, and waits until the first gateway has it. */
async function theyChange(path, body) {
  const before = (await mine.api('changes?limit=1'))[0]?.id;
  await theirs.api(path, 'PATCH', body);
  await until('the change arrives', async () => (await mine.api('changes?limit=1'))[0].id !== before);
}

/** Checks that nothing covers the first and the last line of an element, on each laptop. */
async function isInView(selector) {
  for (const size of LAPTOPS) {
    await page.setViewportSize(size);
    const isVisible = await page.$eval(selector, element => {
      const { left, top, bottom } = element.getBoundingClientRect();
      return [top + 4, bottom - 4].every(y => element.contains(document.elementFromPoint(left + 4, y)));
    });
    assert.ok(isVisible, `${selector} is hidden at ${size.width} × ${size.height}`);
  }
  await page.setViewportSize(SIZES.at(-1));
}

/** Occupies a permit of the route, and returns a function that frees it. */
async function hold(route, headers) {
  const status = mine.status(`/${route}/hold`, headers);
  await until('the upstream has the request', () => held.length > 0);
  return () => {
    held.pop().end();
    return status;
  };
}

runCases('edits', start, {
  async 'a burst that nobody has set follows the limit, down and up'() {
    await page.goto(mine.url);
    await login(ADMIN);
    await open('lowered', { limit: 100 });
    for (const limit of [5, 20]) {
      await page.locator('.dial .number').first().fill(String(limit));
      await click('.whatif button', 'Apply');
      await confirm(/limit/);
      assert.equal(await admitted('lowered', 30), limit);
      await see('.detail .lead', `${limit}/h`);
    }
  },

  async 'a change to another field stays, whether it comes before or after the preview'() {
    await open('shared', { limit: 10, burst: 20 });
    await page.locator('.dial .number').first().fill('11');
    await theyChange('policies/shared', { burst: 50 });
    await click('.whatif button', 'Apply');
    await confirm(/limit1011/);
    assert.equal(await admitted('shared', 60), 50);

    await edit();
    await fill('limit', '12');
    await seeDiff(/limit1112/);
    await theyChange('policies/shared', { burst: 30 });
    await confirm();
    assert.equal(await admitted('shared', 60), 30);
    assert.equal((await mine.api('policies/shared')).limit, 12);
  },

  async 'typed text survives a poll, and a change to the same field is a conflict'() {
    await open('typed', { limit: 10 });
    const dial = page.locator('.dial .number').first();
    await dial.fill('4');
    await dial.blur();
    await theyChange('policies/typed', { limit: 7 });
    await poll();
    await see('.detail .lead', '7/h');
    assert.equal(await dial.inputValue(), '4');
    await click('.whatif button', 'Apply');
    await see('dialog .conflict', 'from 10 to 7');
    await page.press('dialog [name=limit]', 'Enter');
    await inspect('conflict');
    assert.equal(await admitted('typed', 12), 7);
    await click('dialog button', 'Keep my value');
    await confirm(/limit74/);
    assert.equal(await admitted('typed', 12), 4);

    await edit();
    await fill('limit', '2');
    await seeDiff(/limit42/);
    await theyChange('policies/typed', { limit: 6 });
    await click('dialog .do');
    await see('dialog .conflict', 'from 4 to 6');
    await click('dialog button', 'Use theirs');
    await see('dialog', 'No changes to apply');
    await page.keyboard.press('Escape');
    assert.equal(await admitted('typed', 12), 6);
  },

  async 'a new policy shows its error and its diff on a laptop, and queues'() {
    await go('limits');
    await click('button', 'Add policy');
    const typed = { name: 'queued', dimensions: 'tenant', limit: '20', burst: '1', routes: 'queued' };
    for (const [name, text] of Object.entries(typed)) await fill(name, text);
    await choose('action', 'queue');
    await see('dialog .failed', 'max_wait');
    await isInView('dialog .failed');
    await fill('max_wait', '10s');
    await choose('order', 'fair');
    await seeDiff(/orderunsetfair/);
    await isInView('dialog .preview');
    await isInView('dialog .buttons');
    await confirm();
    assert.equal(await admitted('queued', 5), 5);

    await go('limits/queued');
    await see('.detail .facts', /Queue orderfair/);
    await edit();
    await choose('action', 'reject');
    await fill('window', '1h');
    assert.doesNotMatch(await shownFields(), /max_wait|order/);
    await confirm(/actionqueuereject/);
    assert.equal(await admitted('queued', 5), 1);
  },

  async 'a policy goes from shadow to enforce, and from one algorithm to another, and keeps its other settings'() {
    await open('switched', { limit: 6, burst: 8, cost: '2', mode: 'shadow' });
    assert.equal(await admitted('switched', 6), 6);
    await edit();
    await see('dialog .stake', 'cost: 2');
    await choose('mode', 'enforce');
    await seeDiff(/modeshadowenforce/);
    await inspect('edit-policy');
    await confirm();
    assert.equal(await admitted('switched', 6), 4);

    await edit();
    await choose('algorithm', 'quota');
    assert.doesNotMatch(await shownFields(), /burst|window/);
    await confirm(/month/);
    assert.equal(await admitted('switched', 6), 3);

    await theyChange('policies/switched', { set: { timezone: 'Europe/Berlin' } });
    await poll();
    await see('.detail .facts', 'timezone: Europe/Berlin');
    await edit();
    await choose('algorithm', 'concurrency');
    await fill('limit', '1');
    await see('dialog .failed', 'timezone');
    await fill('remove', 'timezone, cost');
    await confirm(/concurrency/);
    const headers = { 'x-tenant': 'holder' };
    const release = await hold('switched', headers);
    assert.equal(await mine.status('/switched/x', headers), 429);
    assert.equal(await release(), 200);
  },

  async 'a child is edited, and goes on inheriting the rest'() {
    await open('family', { limit: 20, dimensions: ['tenant'] });
    await open('child', { parent: 'family', limit: '50%', routes: undefined, window: undefined });
    await see('.detail .facts', /Parentfamily/);
    await edit();
    await fill('limit', '25%');
    await confirm(/50%25%/);
    assert.equal(await admitted('family', 12), 5);
    await theyChange('policies/family', { set: { limit: 8, window: '2h' } });
    assert.equal(await admitted('family', 12), 2);
    assert.equal((await mine.api('policies/child')).window, '2h');
  },

  async 'a limit on messages has a longest wait without a queue'() {
    await open('chat', { limit: 5, settle: 'request.messages', action: 'queue', max_wait: '2s' });
    await edit();
    await choose('action', 'reject');
    await fill('max_wait', '3s');
    await confirm(/max_wait2s3s/);
    assert.equal(await admitted('chat', 7), 5);
  },

  async 'a policy of the file gives the keys to paste'() {
    await go('limits/filed');
    await see('.detail h1', 'filed');
    assert.equal(await page.locator('.detail .title button', { hasText: 'Delete' }).count(), 0);
    await page.locator('.dial .number').first().fill('5');
    await see('.whatif code', /^limit: 5$/);
    await edit();
    await fill('limit', '');
    await page.keyboard.type('900');
    await choose('mode', 'shadow');
    await see('dialog pre', /^limit: 900\s+mode: "shadow"$/);
    await inspect('paste-policy');
    await fill('limit', '10.000');
    await see('dialog .failed', 'not a whole number');
    await fill('limit', '900');
    await page.locator('dialog .failed').waitFor({ state: 'detached' });
    await choose('action', 'queue');
    await see('dialog .failed', 'requires a maximum wait');
    await page.keyboard.press('Escape');
  },

  async 'a policy is deleted, and Undo brings it back'() {
    await open('deleted', { limit: 2 });
    await click('.detail .title button', 'Delete');
    await seeDiff(/limit2unset/);
    await inspect('delete-policy');
    await confirm();
    assert.equal(await admitted('deleted', 5), 5);
    await click('.notice button', 'Undo');
    await confirm();
    assert.equal(await admitted('deleted', 5), 2);
  },

  async 'a dialog stays open while it works'() {
    await see('.detail h1', 'deleted');
    await edit();
    await fill('limit', '3');
    await seeDiff(/limit23/);
    const answer = Promise.withResolvers();
    await page.route('**/policies/deleted?unchanged_since=*', route => answer.promise.then(() => route.continue()));
    await click('dialog .do');
    await see('dialog [role=status]', 'Applying the change');
    await page.keyboard.press('Escape');
    await page.keyboard.press('Escape');
    await page.goBack();
    assert.equal(await count('dialog[open] button:disabled'), 1);
    answer.resolve();
    await see('.notice', 'deleted was changed');
    assert.equal(await admitted('deleted', 5), 3);
  },

  async 'Overload keeps another admin’s change to the same group'() {
    await go('overload');
    await click('button', 'Change settings');
    await see('dialog', 'No changes to apply');
    await theyChange('backpressure', { queue: { default_weight: 2 } });
    await fill('queue.max_wait', '50ms');
    await seeDiff(/50ms/);
    await isInView('dialog .preview');
    await theyChange('backpressure', { queue: { max_length: 7 } });
    await confirm();
    const release = await hold('narrow');
    assert.equal(await mine.status('/narrow/x'), 503);
    await release();
    const { queue } = await mine.api('backpressure');
    assert.deepEqual([queue.max_length, queue.default_weight, queue.weights.length], [7, 2, 1]);
  },

  async 'fair queuing is turned off although the file has weights'() {
    await click('button', 'Change settings');
    await choose('queue.by', '');
    await fill('queue.max_wait', '30s');
    await confirm(/weights/);
    const release = await hold('narrow');
    const waiting = ['gold', 'iron'].map(tenant => mine.status('/narrow/x', { 'x-tenant': tenant }));
    const narrow = async () => (await mine.api('backpressure')).queues.find(q => q.pool === 'narrow');
    await until('both wait', async () => (await narrow()).waiting === 2);
    assert.equal((await narrow()).flows, 1);
    await release();
    assert.deepEqual(await Promise.all(waiting), [200, 200]);
  },

  async 'a limit of money is typed in its currency, and a rejected policy can be deleted'() {
    const env = { DIMENSION: 'team' };
    const config = {
      // biome-ignore lint/suspicious/noTemplateCurlyInString: the gateway expands it
      dimensions: [{ name: '${DIMENSION}', from: 'header:x-team' }],
      pools: [{ name: 'llm', endpoints: [{ address: mine.address }] }],
      routes: [{ name: 'all', pool: 'llm', api: 'openai' }],
      prices: ['input_tokens', 'output_tokens'].map(measure => ({
        name: measure,
        measure,
        price: '0.001',
        currency: 'EUR',
      })),
      usage: { enabled: true },
    };
    const gateway = await startGateway('alone', config, { env });
    const quota = { algorithm: 'quota', window: 'month' };
    await gateway.api('policies', 'POST', { ...quota, name: 'budget', limit: 5e6, settle: 'response.price' });
    await gateway.api('policies', 'POST', { name: 'orphan', limit: 1, dimensions: ['team'] });
    await gateway.kill();
    env.DIMENSION = 'squad';
    await gateway.start();

    await page.goto(`${gateway.url}/#/limits/budget`);
    await see('.detail .lead', '5.00 EUR');
    await edit();
    await fill('limit', '20.5');
    await confirm();
    assert.equal((await gateway.api('policies/budget')).limit, 20.5e6);

    await go('limits/orphan');
    await see('.detail .failed', /rejected.*team/);
    await click('.detail .title button', 'Delete');
    await confirm();
    assert.equal((await gateway.api('policies')).length, 1);
  },
});
