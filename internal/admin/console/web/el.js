import { h } from './lib/preact.js';

/** @typedef {import('preact').VNode<any> | string | number | boolean | null | undefined | unknown[]} Child */
/**
 * @typedef {{[name: string]: unknown, [handler: `on${string}`]: (e: PointerEvent & KeyboardEvent & {target:
 *   HTMLInputElement}) => unknown}} Props
 */

// Characters that reorder text or can't be seen. Joiners belong to words in some scripts, and to emoji.
const hidden = /(?![\t\n\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]|(?<![^\0-~])[\u200c\u200d]/gu;

/** Writes hidden characters as escapes, so that one name can't pass for another. @param {string} text */
export const escaped = text =>
  text.replace(hidden, c => c.replace(/[\s\S]/g, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`));

/** @type {(child: Child | Props) => unknown} */
const shown = child =>
  typeof child === 'string'
    ? escaped(child)
    : Array.isArray(child)
      ? child.map(c => shown(/** @type {Child} */ (c)))
      : child;

/**
 * Makes an element: t('td.num', {title}, child, …). Strings become text, never markup.
 * @type {(selector: string, first?: Props | Child, ...children: Child[]) => import('preact').VNode<any>}
 */
export const t = (selector, first, ...children) => {
  const [tag, ...classes] = selector.split('.');
  const props = first?.constructor === Object ? /** @type {Props} */ (first) : null;
  const content = (props ? children : [first, ...children]).map(shown);
  return h(
    tag,
    { ...props, class: [...classes, props?.class].filter(Boolean).join(' ') || undefined },
    /** @type {Child[]} */ (content),
  );
};

/**
 * Shows a name from outside in its own writing direction. The title has the whole of a cut name.
 * @param {string} text
 */
export const name = (text, kind = '') => t('bdi.name', { class: kind, title: escaped(text) }, text);

/** A policy without dimensions has one empty key. @param {string} key */
export const keyName = key => name(key || 'all requests', 'key');

/** @type {(view: string, item: string) => string} */
export const href = (view, item) => `#/${view}/${encodeURIComponent(item)}`;

/**
 * Escapes the values in a path of the API: path`customers/${name}`.
 * @type {(parts: TemplateStringsArray, ...values: string[]) => string}
 */
export const path = (parts, ...values) => String.raw(parts, ...values.map(encodeURIComponent));

/** @type {(kind: string, heads: Child[], rows: Child[]) => Child} */
export const table = (kind, heads, rows) =>
  t('table.rows', { class: kind, role: 'table' }, t('thead', t('tr', heads)), t('tbody', rows));

/** Lists terms with their values, and skips the empty ones. @param {[string, Child][]} pairs */
export const facts = pairs =>
  t(
    'dl.facts',
    pairs.map(([term, value]) => value && [t('dt', term), t('dd', value)]),
  );

/** @type {(title: string, ...more: Child[]) => Child} */
export const nothing = (title, ...more) => t('div.nothing', t('p.nothing-title', title), more);

/** Shows the gateway's own sentences, in which backticks mark settings. @type {(text?: string) => Child} */
export const prose = text => text?.split(/`([^`]+)`/).map((part, i) => (i % 2 ? t('code', part) : part));

/** A cell that carries its heading, for a phone. @type {(label: string, content: Child, kind?: unknown) => Child} */
export const figure = (label, content, kind) => t('td.num', { 'data-label': label, class: kind }, content);
