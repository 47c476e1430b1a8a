// Measures the console's budgets and prints them as Markdown. Exits with 1 if one is missed. Needs Linux.
import { readdirSync, readFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { startBrowser, startLarge, stop } from './rig.js';
import { startCrowd } from './shop.js';

const SECONDS = Number(process.argv[2] ?? 15);
const LOADS = 7;

function report(what, value, budget) {
  console.log(`| ${what} | ${+value.toPrecision(3)} | ${budget ?? ''} |`);
  if (value > budget) process.exitCode = 1;
}

async function cpuPercent({ pid }) {
  const nanoseconds = () =>
    readdirSync(`/proc/${pid}/task`).reduce(
      (sum, id) => sum + parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8'), 10),
      0,
    );
  const before = nanoseconds();
  await sleep(SECONDS * 1000);
  return (nanoseconds() - before) / SECONDS / 1e7;
}

async function coldLoad(page, url) {
  await page.goto(`${url}/livez`); // starts the browser's renderer
  await page.goto(url);
  await page.waitForSelector('.strips');
  await page.waitForFunction(() => performance.getEntriesByType('paint').length === 2);
  return page.evaluate(async () => {
    await document.fonts.ready;
    const files = performance.getEntries().filter(e => e.transferSize && !e.name.includes('/api/'));
    return {
      bytes: files.reduce((sum, e) => sum + e.transferSize, 0),
      paint: performance.getEntriesByName('first-contentful-paint')[0].startTime,
      status: performance.getEntriesByName(`${location.origin}/api/v1/status`)[0].responseEnd,
    };
  });
}

async function measureCrowd(page) {
  const gateway = await startCrowd();
  await page.goto(gateway.url);
  await page.waitForSelector('.strips');
  const steps = {
    'first page of the list': () =>
      page.click('nav a[href="#/customers"]').then(() => page.waitForSelector('.customers')),
    'search, including the debounce delay': () =>
      page.fill('.search input', 'customer-54321').then(() => page.waitForSelector('[role=option]')),
    "a customer's page with its usage": () =>
      page.click('[role=option]').then(() => page.waitForSelector('.customer .bars', { state: 'attached' })),
    'top customers over 31 days': () =>
      page.click('nav a[href="#/usage"]').then(() => page.waitForSelector('.busiest')),
  };
  for (const [what, step] of Object.entries(steps)) {
    const began = performance.now();
    await step();
    report(`100,000 customers: ${what}, ms`, performance.now() - began);
  }
}

try {
  console.log(
    `# Console performance budgets\n\n\`make bench-console\` on ${cpus().length} × ${cpus()[0].model}, load average ${loadavg()[0]}.`,
  );
  console.log(
    `The gateway has 500 policies and 200 endpoints, and serves 20 requests/s. Load times are medians of ${LOADS} uncached page loads. CPU is measured over ${SECONDS} s.\n`,
  );
  console.log('| | measured | budget |\n|---|--:|--:|');
  const gateway = await startLarge();
  const open = await startBrowser();
  const loads = [];
  while (loads.length < LOADS) {
    const page = await open();
    loads.push(await coldLoad(page, gateway.url));
    await page.close();
  }
  const median = field => loads.map(load => load[field]).sort((a, b) => a - b)[LOADS >> 1];
  report('download size, KiB', median('bytes') / 1024, 300);
  report('first paint (the top bar), ms', median('paint'), 200);
  report('status received, ms', median('status'));
  const without = await cpuPercent(gateway.process);
  report("gateway's CPU with the console closed, % of a core", without);
  const page = await open();
  for (const view of ['now', 'limits/policy-0', 'pools', 'routes', 'alerts', 'usage', 'fleet']) {
    await page.goto(`${gateway.url}/#/${view}`);
    await sleep(2000);
    report(`CPU added by the view ${view}`, (await cpuPercent(gateway.process)) - without, 1);
  }
  await gateway.kill();
  await measureCrowd(page);
} finally {
  await stop();
}
