// Diffs and the list of changes in Chromium, against one gateway whose file has a backpressure section.
import assert from 'node:assert/strict';
import { click, confirm, count, go, page, runCases, see, seeDiff } from './page.js';
import { startGateway, until } from './rig.js';

let gateway;

async function start() {
  gateway = await startGateway('changes', {
    dimensions: [{ name: 'tenant', from: 'header:x-tenant' }],
    routes: [{ name: 'api', respond: { body: 'ok' } }],
    backpressure: {
      load_shedding: {},
      queue: { by: 'tenant', max_wait: '2s', weights: [{ value: 'gold', weight: 3 }] },
    },
  });
}

/** Waits for the dialog's diff, and checks that this is its only row. */
async function seeOnlyRow(row) {
  await seeDiff(row);
  assert.equal(await count('dialog .diff tbody tr'), 1);
}

runCases('changes', start, {
  async 'a diff starts from the file’s value, and Undo returns to it'() {
    await page.goto(`${gateway.url}/#/overload`);
    await click('button', 'Change settings');
    await page.fill('dialog [name="queue.max_wait"]', '5s');
    await seeOnlyRow(/max_wait\s*2s\s*5s/);
    await confirm('5s');
    assert.equal((await gateway.api('backpressure')).queue.max_wait, '5s');
    await click('.notice button', 'Undo');
    await seeOnlyRow(/max_wait\s*5s\s*2s/);
    await confirm('2s');
    const { queue } = await gateway.api('backpressure');
    assert.deepEqual([queue.max_wait, queue.by], ['2s', 'tenant']);
  },

  async 'turning shedding off reads as off'() {
    await click('button', 'Change settings');
    await page.selectOption('dialog [name=load_shedding]', 'off');
    await seeOnlyRow(/load_shedding\s*on\s*off/);
    await confirm('off');
    await go('changes');
    await see('.changes li:first-child', /load_shedding\s*on\s*off/);
  },

  async 'older changes appear below the reader’s place'() {
    for (let i = 0; i < 25; i++) await gateway.api('policies', 'POST', { name: `p${i}`, limit: 1 });
    await page.reload();
    const older = page.locator('button', { hasText: 'Show older changes' });
    await older.scrollIntoViewIfNeeded();
    const place = await page.evaluate('scrollY');
    await older.click();
    await until('all changes are listed', async () => (await count('.changes li')) > 25);
    assert.ok(place > 0);
    assert.equal(await page.evaluate('scrollY'), place);
  },
});
