// Finds a customer, a policy, a route or a pool from any page.

import { useData, useItem } from './api.js';
import { href, name, t } from './el.js';
import { num } from './format.js';
import { useEffect, useRef, useState } from './lib/hooks.js';
import { useSettled } from './parts.js';

/** @typedef {{text: string, kind: string, href: string}} Hit */

const CUSTOMERS = 6;
const OTHERS = 3; // of each kind

/** An API key must not travel in a URL. @param {string} text */
export const isSecret = text => /weir_[0-9A-Za-z]{8}/.test(text);

/** Orders names as the gateway's `sort=match` does. @type {(text: string) => (a: string, b: string) => number} */
const byMatch = text => {
  const rank = (/** @type {string} */ id) =>
    id === text ? 0 : id.toLowerCase().startsWith(text.toLowerCase()) ? 1 : 2;
  return (a, b) => rank(a) - rank(b) || a.length - b.length;
};

/** The gateway searches the customers, so that their number doesn't matter. @param {string} text */
function useHits(text) {
  const query = new URLSearchParams({ search: text, sort: 'match', limit: `${CUSTOMERS}` });
  const containing = useData('customers', text ? `${query}` : null);
  const key = useItem('api-keys', /^[0-9a-f]{12}$/.test(text) ? text : null);
  const whole = text ? '' : null;
  const lists = {
    limits: useData('policies', whole),
    routes: useData('routes', whole),
    pools: useData('pools', whole),
  };

  const compare = byMatch(text);
  const hits = (containing.value?.customers ?? []).map(c => ({
    text: c.name,
    kind: `customer${c.plan && `, ${c.plan}`}`,
    href: href('customers', c.name),
  }));
  if (key.value)
    hits.push({ text: key.value.customer, kind: 'owns this API key', href: href('customers', key.value.customer) });
  for (const [view, { value = [] }] of Object.entries(lists)) {
    const found = value
      .filter(item => item.name.toLowerCase().includes(text.toLowerCase()))
      .sort((a, b) => compare(a.name, b.name))
      .slice(0, OTHERS);
    hits.push(
      ...found.map(item => ({
        text: item.name,
        kind: view === 'limits' ? 'policy' : view.slice(0, -1),
        href: href(view, item.name),
      })),
    );
  }
  hits.sort((a, b) => compare(a.text, b.text));
  const total = containing.value?.total ?? 0;
  if (total > CUSTOMERS)
    hits.push({
      text: `All ${num(total)} customers`,
      kind: '',
      href: `#/customers?${new URLSearchParams({ search: text })}`,
    });
  const waiting = [containing, key, ...Object.values(lists)].some(r => r.path && !r.value && !r.error);
  return { hits: waiting ? [] : hits, waiting, error: containing.error };
}

export function Search() {
  const ref = useRef(/** @type {HTMLInputElement | null} */ (null));
  const [typed, setTyped] = useState('');
  const [at, setAt] = useState(0);
  const [entered, setEntered] = useState(false);
  const text = isSecret(typed) ? '' : typed.trim();
  const settled = useSettled(text);
  const { hits, waiting, error } = useHits(settled);
  const current = settled === text && !waiting;

  /** @param {Hit} hit */
  function go(hit) {
    location.hash = hit.href;
    document.querySelector('main')?.focus({ preventScroll: true });
  }
  useEffect(() => {
    if (!entered || !current) return; // Enter may come before the answer
    setEntered(false);
    if (hits[at]) go(hits[at]);
  }, [entered, current]);
  useEffect(() => {
    addEventListener('keydown', e => {
      if (
        e.key !== '/' ||
        e.ctrlKey ||
        e.metaKey ||
        document.activeElement?.matches('input, textarea, select, dialog *')
      )
        return;
      e.preventDefault();
      ref.current?.focus();
    });
  }, []);

  /** @param {string} value */
  function type(value) {
    setTyped(value);
    setAt(0);
    setEntered(false);
  }
  /** @param {KeyboardEvent} e */
  function onKeyDown(e) {
    const step = { ArrowDown: 1, ArrowUp: hits.length - 1 }[e.key];
    if (e.key === 'Enter') setEntered(true);
    if (step === undefined || !hits.length) return;
    e.preventDefault();
    setAt((at + step) % hits.length);
  }
  const listed = !!text && hits.length > 0;
  const field = t('input', {
    ref,
    type: 'search',
    role: 'combobox',
    value: typed,
    placeholder: 'Find a customer, policy, route or pool',
    autocomplete: 'off',
    'aria-label': 'Search',
    'aria-keyshortcuts': '/',
    'aria-expanded': listed,
    'aria-controls': listed ? 'hits' : undefined,
    'aria-activedescendant': listed ? `hit-${at}` : undefined,
    onInput: e => type(e.target.value),
    onBlur: () => type(''),
    onKeyDown,
  });
  const options = hits.map((hit, i) =>
    t(
      'li',
      { id: `hit-${i}`, role: 'option', 'aria-selected': i === at, onClick: () => go(hit) },
      name(hit.text),
      t('span.by', hit.kind),
    ),
  );
  let nothing = current ? error || 'No results.' : 'Searching…';
  if (isSecret(typed))
    nothing = 'This looks like a secret API key, so it was not sent. Search by key ID or customer name instead.';
  const list = {
    id: 'hits',
    role: 'listbox',
    'aria-label': 'Results',
    onMouseDown: (/** @type {Event} */ e) => e.preventDefault(),
  };
  return t(
    'div.search',
    field,
    t('kbd', { 'aria-hidden': true }, '/'),
    listed ? t('ul.hits', list, options) : typed.trim() && t('p.hits', { role: 'status' }, nothing),
  );
}
