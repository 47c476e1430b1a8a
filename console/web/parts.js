import { call, refresh, session } from './api.js';
import { name, t } from './el.js';
import { age } from './format.js';
import { useLayoutEffect, useRef, useState } from './lib/hooks.js';

/** @import { Child } from './el.js' */
/** @import { Reading } from './api.js' */

/** Draws a response. Loading, failed and stale data each look different. @type {<T>(reading: Reading<T>, draw: (value: T) => Child) => Child} */
export const loaded = ({ value, error }, draw) => {
  if (value === undefined) return error || session.failures ? t('p.missing', error || 'Not loaded.') : t('p.why.waiting', { role: 'status' }, 'Loading…');
  return [error && !session.failures && t('p.fault', `This is out of date. ${error}`), draw(value)];
};

/** Returns a search field and its filter. @param {string} label */
export function useSearch(label) {
  const [text, setText] = useState('');
  return {
    text,
    field: t('input', { type: 'search', placeholder: label, 'aria-label': label, value: text, onInput: e => setText(e.target.value) }),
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
  return rows.toSorted((a, b) => (ranks.current.get(a.name) ?? rows.length) - (ranks.current.get(b.name) ?? rows.length));
};

/** Returns a ref whose element takes the focus when `wanted` becomes true. @param {boolean} wanted */
export function useFocus(wanted) {
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => {
    if (wanted) ref.current?.focus();
  }, [wanted]);
  return ref;
}

/** A button that says what is at stake before it makes a change. @param {{label: string, question: string, method: string, path: string}} props */
export function Confirm({ label, question, method, path }) {
  const [step, setStep] = useState('new');
  const [error, setError] = useState('');
  const button = useFocus(step === 'closed');
  const asking = step === 'asking';
  useLayoutEffect(() => setStep(was => (was === 'asking' ? 'closed' : was)), [path]); // the question was about another change
  /** @param {MouseEvent} event */
  async function onClick(event) {
    if (step === 'busy' || event.detail > 1) return; // a double click confirms nothing
    setError('');
    setStep(asking ? 'busy' : 'asking');
    if (!asking) return;
    await call(method, path).then(refresh, e => setError(e.message));
    setStep('closed');
  }
  return t(
    'span.ask',
    { onKeyDown: e => asking && e.key === 'Escape' && setStep('closed') },
    asking && t('span', { role: 'alert' }, question),
    t('button', { ref: button, class: asking ? 'do' : 'quiet', 'aria-disabled': step === 'busy', onClick }, label),
    asking && t('button', { onClick: () => setStep('closed') }, 'Cancel'),
    error && t('span.failed', { role: 'alert' }, error),
  );
}

/** @param {Problem} problem */
export const problemLink = ({ href, title: [subject, rest, prefix] }) => t('a', { href }, prefix, name(subject), ` ${rest}`);

/** @param {Problem} p */
export const problemRow = p => t('li', problemLink(p), t('span.why', p.why), t('span.for', p.since && age(p.since)));
