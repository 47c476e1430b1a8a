// Checks the site in bin/site. make docs runs this if Node.js is installed.
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';

/** @type {(path: string) => string} */
const read = path => readFileSync(`bin/site/${path}`, 'utf8');

const pages = ['docs', 'docs/tutorials', 'docs/adr', 'docs/bench']
  .flatMap(folder => readdirSync(`bin/site/${folder}`).map(name => `${folder}/${name}`))
  .filter(path => path.endsWith('.html'));

test('every fence renders as highlighted code', () => {
  for (const page of pages) assert.ok(!read(page).includes('```'), `${page} shows a fence as text`);
  assert.match(read('docs/kubernetes.html'), /<span class="nt">service<\/span>/, 'YAML is not highlighted');
});

test("the theme's scripts exist", () => {
  for (const [, path] of read('index.html').matchAll(/<script src="([^"]+)"/g)) {
    assert.ok(existsSync(`bin/site/${path}`), `the site lacks ${path}`);
  }
});

test('the menu lists every page', () => {
  const menu = read('404.html'); // This page has no other links.
  for (const page of pages) assert.ok(menu.includes(`${page}"`), `the menu lacks ${page}`);
});

test('every link within a page leads to a heading', () => {
  for (const page of pages) {
    const html = read(page);
    for (const [, anchor] of html.matchAll(/href="#([^"]+)"/g)) {
      assert.ok(html.includes(`id="${anchor}"`), `${page} lacks #${anchor}`);
    }
  }
});

/** Returns each term on the Features page, with the page that it links to. @returns {string[][]} */
function featureTerms() {
  const cells = readFileSync('docs/features.md', 'utf8').match(/^\| \[[^|]+/gm) ?? [];
  return [...cells.join('').matchAll(/\[(.+?)\]\(([\w-]+)\.md/g)].map(([, term, page]) => [term, page]);
}

test('a search has the right page among its first three results', () => {
  const folder = 'assets/javascripts/workers';
  const script = readdirSync(`bin/site/${folder}`).find(name => name.endsWith('.js'));
  /** @type {{load: (entries: object[]) => void, search: (query: string) => {location: string}[][]}} */
  const worker = runInNewContext(`${read(`${folder}/${script}`)}; ({ load, search })`);
  worker.load(JSON.parse(read('search/search_index.json')).docs);
  const features = featureTerms();
  assert.equal(features.length, 64, 'the number of terms on the Features page');
  const misses = [];
  for (const [query, want] of [
    ...features,
    ['rate limit', 'policies'],
    ['502', 'troubleshooting'],
    ['https', 'tls'],
    ['scope: cluster', 'cluster'],
    ['pool_demand', 'scaling'],
  ]) {
    const results = worker.search(query).slice(0, 3);
    const got = results.map(([result]) => result.location.split('#')[0]);
    if (!got.includes(`docs/${want}.html`)) misses.push(`"${query}" found ${got}, want ${want}`);
  }
  assert.deepEqual(misses, []);
  assert.equal(worker.search('cors')[0][0].location, 'docs/proxying.html#cors');
  assert.equal(worker.search('cores')[0][0].location, 'docs/sizing.html#many-cores');
  assert.equal(worker.search(':*(').length, 0);
  for (const query of ['cors xylophone', 'how do I use cors']) {
    assert.equal(worker.search(query)[0][0].location, 'docs/proxying.html#cors', query);
  }
});
