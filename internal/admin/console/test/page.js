// Drives one page through a list of cases, and checks each view's accessibility and fit.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import axe from 'axe-core';
import { SIZES, startBrowser, stop, until } from './rig.js';

export let page;

/** The page's uncaught errors. A case that expects one must take it out. */
export const faults = [];

export const see = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
export const click = (selector, hasText) => page.locator(selector, { hasText }).first().click();
export const count = selector => page.locator(selector).count();
export async function go(place) {
  await page.mouse.move(0, 0); // A list keeps its order while the pointer rests on it.
  await page.evaluate(hash => {
    location.hash = hash;
  }, `#/${place}`);
}

export async function login(token) {
  await page.fill('[type=password]', token);
  await page.keyboard.press('Enter');
}

/** Waits until the dialog shows a diff that matches, and can be confirmed. */
export async function seeDiff(text) {
  await see('dialog .diff', text);
  await see('dialog .do[aria-disabled=false]');
}

export async function confirm(diff) {
  await seeDiff(diff);
  await click('dialog .do');
  await page.locator('dialog form').waitFor({ state: 'detached' });
}

/**
 * Runs all of axe-core's rules in both themes, and checks the fit at each size. SHOTS names a directory for
 * screenshots.
 */
export async function inspect(name) {
  if (!(await page.evaluate('!!window.axe'))) await page.evaluate(axe.source);
  await until(`${name} has loaded`, async () => (await count('.waiting')) === 0);
  const phone = SIZES[0];
  for (const size of SIZES) {
    await page.setViewportSize(size);
    await until(`${name} fits ${size.width} px`, () =>
      page.evaluate('document.documentElement.scrollWidth <= innerWidth'),
    );
    for (const colorScheme of process.env.SHOTS ? ['dark', 'light'] : []) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({
        path: `${process.env.SHOTS}/${name}-${size.width}-${colorScheme}.png`,
        fullPage: !(await count('dialog')),
      });
    }
  }
  // Two runs cover both themes and both layouts.
  for (const [colorScheme, size] of Object.entries({ dark: phone, light: SIZES.at(-1) })) {
    await page.setViewportSize(size);
    await page.emulateMedia({ colorScheme });
    const { violations } = await page.evaluate(() => window.axe.run({ preload: false, resultTypes: ['violations'] }));
    const serious = violations.filter(v => v.impact === 'serious' || v.impact === 'critical');
    assert.deepEqual(
      serious.map(v => `${name}, ${colorScheme}: ${v.id}: ${v.nodes[0].html}`),
      [],
    );
  }
  assert.equal(await count('img, b'), 0, 'markup in a name became an element');
}

/** Opens each view in the navigation, and then the first item that it links to. None may show an error. */
export async function openEveryView() {
  async function open(link) {
    await go(link.slice('#/'.length));
    await see(`nav [aria-current=page][href="${link.match(/^#\/\w+/)[0]}"]`);
    await until(`${link} has loaded`, async () => (await count('.waiting')) === 0);
    assert.equal(await count('.broken'), 0, `${link} shows an error`);
    assert.ok((await page.innerText('main')).trim(), `${link} is blank`);
  }
  const linksIn = selector => page.$$eval(selector, all => all.map(a => a.getAttribute('href')));
  await see('header nav a');
  const views = await linksIn('header nav a');
  assert.ok(views.includes('#/usage'));
  for (const view of views) {
    await open(view);
    const [item] = await linksIn(`main a[href^="${view}/"]`);
    if (item) await open(item);
  }
}

/** Runs the cases in order on one page, after start. The first failure ends the test, and prints the page. */
export function runCases(title, start, cases) {
  test(title, async t => {
    t.after(stop);
    faults.length = 0;
    await start();
    page = await (await startBrowser(faults))();
    for (const [name, run] of Object.entries(cases)) {
      let passed = false;
      await t.test(name, async sub => {
        await run(sub);
        passed = true;
      });
      assert.deepEqual(faults, []);
      if (!passed) assert.fail(`The page shows:\n${await page.innerText('body')}`);
    }
  });
}
