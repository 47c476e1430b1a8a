import { session, useData } from './api.js';
import { name, prose, t } from './el.js';
import { age, num, when } from './format.js';
import { useEffect, useLayoutEffect, useRef, useState } from './lib/hooks.js';

/** @import { Child } from './el.js' */
/** @import { Reading } from './api.js' */

/**
 * Draws a response. Loading, failed and stale data each look different.
 * @type {<T>(reading: Reading<T>, draw: (value: T) => Child) => Child}
 */
export const loaded = (reading, draw) => {
  const { value, error } = reading;
  if (value === undefined)
    return error || session.failures
      ? t('p.missing', error || 'Not loaded.')
      : t('p.why.waiting', { role: 'status' }, 'Loading…');
  return [error && !session.failures && t('p.fault', `This data is out of date. ${error}`), asOf(reading), draw(value)];
};

const SLOW_S = 60;
const LATE_S = 15;

/** Gives the time of figures that are read rarely, or that are older than the header's clock suggests. @param {Reading<unknown>} reading */
function asOf({ at, every = 0 }) {
  const isOlder = at && (every >= SLOW_S || session.at - at > (every + LATE_S) * 1000);
  return isOlder && t('p.why.as-of', 'As of ', when(new Date(at).toISOString()));
}

/** Returns a search field and its filter. @param {string} label */
export function useSearch(label, initial = '') {
  const [text, setText] = useState(initial);
  useEffect(() => setText(initial), [initial]);
  return {
    text,
    field: t('input', {
      type: 'search',
      placeholder: label,
      'aria-label': label,
      value: text,
      onInput: e => setText(e.target.value),
    }),
    matches: (/** @type {string} */ candidate) => candidate.toLowerCase().includes(text.trim().toLowerCase()),
  };
}

/**
 * Sorts rows, but keeps their order while the pointer or the focus is in the element that `within` selects.
 * @type {<T extends {name: string}>(rows: T[], within: string, compare: (a: T, b: T) => number) => T[]}
 */
export const useOrder = (rows, within, compare) => {
  const ranks = useRef(new Map());
  if (!ranks.current.size || !document.querySelector(`${within}:is(:hover, :focus-within)`)) {
    ranks.current = new Map(rows.toSorted(compare).map((row, i) => [row.name, i]));
  }
  return rows.toSorted(
    (a, b) => (ranks.current.get(a.name) ?? rows.length) - (ranks.current.get(b.name) ?? rows.length),
  );
};

/** Returns a ref whose element takes the focus when `wanted` becomes true. @param {boolean} wanted */
export function useFocus(wanted) {
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => {
    if (wanted) ref.current?.focus();
  }, [wanted]);
  return ref;
}

/** Returns text once the typing has paused. @param {string} text */
export function useSettled(text) {
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), 150);
    return () => clearTimeout(timer);
  }, [text]);
  return settled;
}

/**
 * Returns the chosen option and its buttons.
 * @type {<T>(label: string, options: Record<string, T>, initial?: string) => [T, Child]}
 */
export const useChoice = (label, options, initial = Object.keys(options)[0]) => {
  const [chosen, choose] = useState(initial);
  const buttons = Object.keys(options).map(id =>
    t('button', { 'aria-pressed': id === chosen, onClick: () => choose(id) }, id),
  );
  return [options[chosen], t('div.choice', { role: 'group', 'aria-label': label }, buttons)];
};

/** A section's heading, with its buttons at the end of the line. @type {(title: Child, ...more: Child[]) => Child} */
export const heading = (title, ...more) => t('div.heading', t('h2', title), more);

/** Browsers have a clipboard only on loopback and with TLS. @param {{text: string, inForm?: boolean}} props */
export function Copy({ text, inForm }) {
  const [copied, setCopied] = useState('');
  const onClick = () => navigator.clipboard.writeText(text).then(() => setCopied(text));
  const ref = useFocus(!inForm && !!document.querySelector('dialog[open]'));
  return isSecureContext ? t('button.do', { ref, onClick }, copied === text ? 'Copied' : 'Copy') : null;
}

/** @param {Problem} problem */
export const problemLink = ({ href, title: [subject, rest, prefix] }) =>
  t('a', { href }, prefix, name(subject), ` ${rest}`);

/** @param {Problem} p */
export const problemRow = p =>
  t('li', problemLink(p), t('span.why', prose(p.why)), t('span.for', p.since && age(p.since)));

/** Returns what is wrong. A gateway that is down carries its consequences. */
export function useProblems() {
  const status = useData('status').value;
  return status?.grouped ?? status?.problems ?? [];
}

/** Lists the problems that link to a page, and to none of its items. @param {{view: string}} props */
export function Problems({ view }) {
  const problems = useProblems().filter(p => p.href === `#/${view}`);
  return problems.length ? t('ul.problems', problems.map(problemRow)) : null;
}

/**
 * Returns the first rows, and a button for the rest.
 * @type {(first: number) => <T>(rows: T[]) => [shown: T[], more: Child]}
 */
export const useFirst = first => {
  const [length, setLength] = useState(first);
  return rows => [
    rows.slice(0, length),
    rows.length > length && t('button.more', { onClick: () => setLength(Infinity) }, `Show all ${num(rows.length)}`),
  ];
};

/** Whether the gateway has a plan, a customer or a price. It is undefined until that is known. */
export function useSells() {
  const config = useData('config').value;
  const customers = useData('customers', 'limit=1').value;
  return config && customers && !!(config.plans?.length || config.prices?.length || customers.total);
}
