// The one way to change something: show the diff, confirm, and offer Undo.

import { refresh, send, session, useAdmin } from './api.js';
import { diffTable } from './diff.js';
import { prose, t } from './el.js';
import { sentence } from './format.js';
import { useEffect, useLayoutEffect, useRef, useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { Copy } from './parts.js';

/** @import { Child } from './el.js' */
/**
 * @typedef {{name: string, label: string, value?: string | number, type?: string, options?: string[][], required?:
 *   boolean, hint?: string}} Field
 */
/** @typedef {Record<string, string>} Values */
/** @typedef {[method: string, path: string, body?: object]} Request */

/**
 * @typedef {object} Action
 * @property {string} label of its button
 * @property {string} title
 * @property {Child} stake what it does to clients
 * @property {Field[]} [fields]
 * @property {(values: Values) => Request} [request]
 * @property {string} [paste] instead of a request: what to put into the configuration file
 * @property {Difference[]} [diff] only for a call that has no dry run
 * @property {string | ((values: Values) => string)} [final] why there is no Undo
 * @property {Action} [otherwise] what to propose if the store lacks what the request names
 * @property {boolean} [needsNote]
 * @property {string} [done] what the page says afterwards
 */

/** @typedef {{asked?: string, diff?: Difference[], revision?: number, warnings?: string[], error?: string}} Preview */

const TYPING_MS = 250;
const SETTLING_MS = 1500; // until alerts and the other gateways have followed a change

/** @type {{action: Action, near: DOMRect, page: string} | undefined} */
let open;
/** @type {{text: string, undo?: Action} | undefined} */
let notice;

// A dialog or a notice belongs to its page. The list of changes keeps offering Undo.
addEventListener('hashchange', () => {
  notice = undefined;
  // The event can come after the new page was drawn, and has opened a dialog of its own.
  if (open?.page !== location.hash) document.querySelector('dialog')?.close();
});

/** @type {(action: Action, near: DOMRect) => void} */
const propose = (action, near) => {
  open = { action, near, page: location.hash };
  session.onChange();
};

/** A button that proposes an action. Viewers don't get it. @type {(action: Action, kind?: string) => Child} */
export const act = (action, kind = 'quiet') => h(ActionButton, { action, kind });

/** @param {{action: Action, kind: string}} props */
function ActionButton({ action, kind }) {
  const onClick = (/** @type {{target: HTMLElement}} */ e) => propose(action, e.target.getBoundingClientRect());
  return useAdmin()
    ? t('button.action', { class: kind, 'aria-haspopup': 'dialog', title: action.title, onClick }, action.label)
    : null;
}

/**
 * The gateway refuses to undo what somebody has changed again.
 * @type {(id: number | string, what: Child, diff: Difference[]) => Action}
 */
export const undo = (id, what, diff) => ({
  label: 'Undo',
  title: `Undo change ${id}`,
  stake: what,
  request: () => ['POST', `changes/${id}/revert?annotations=true`],
  final: diff.some(d => /^api-keys\..*\.customer$/.test(d.path) && d.old == null)
    ? 'Any API key that this removes will stop working permanently.'
    : undefined,
  done: `Change ${id} was undone.`,
});

/** Shows the open dialog, and the outcome of the last change. */
export function Changing() {
  function dismiss() {
    notice = undefined;
    session.onChange();
  }
  return [
    open && h(Dialog, { ...open, key: open.near }),
    t(
      'div.notices',
      { role: 'status' },
      notice &&
        t(
          'div.notice',
          t('p', prose(notice.text)),
          notice.undo && act(notice.undo, ''),
          t('button', { onClick: dismiss }, 'Dismiss'),
        ),
    ),
  ];
}

/** Opens beside the button that was pressed. @param {{action: Action, near: DOMRect}} props */
function Dialog({ action, near }) {
  const ref = useRef(/** @type {HTMLDialogElement | null} */ (null));
  const [secret, setSecret] = useState('');
  useLayoutEffect(() => ref.current?.showModal(), []);
  const close = () => ref.current?.close();
  function onClose() {
    if (open?.near !== near) return; // the event comes late, and another dialog may be open by then
    open = undefined;
    session.onChange();
  }
  const style = { '--x': `${near.left}px`, '--y': `${near.bottom + 8}px` };
  let content = /** @type {Child} */ (h(Form, { key: action, action, close, onSecret: setSecret }));
  if (secret) content = handOver('Copy the API key now. You won’t be able to see it again.', secret, close);
  if (action.paste) content = handOver(action.stake, action.paste, close);
  return t(
    'dialog',
    { ref, style, onClose, 'aria-labelledby': 'dialog-title' },
    t('h2', { id: 'dialog-title' }, action.title),
    content,
  );
}

/** @type {(why: Child, text: string, close: () => void) => Child} */
const handOver = (why, text, close) => [
  t('p.stake', why),
  t('pre', text),
  t('div.buttons', h(Copy, { text }), t('button', { onClick: close }, 'Close')),
];

/**
 * Makes an action's call, with further parameters.
 * @type {(action: Action, values: Values, more: Values) => ReturnType<typeof send>}
 */
const submit = (action, values, more) => {
  const [method, path, body] = action.request?.(values) ?? ['', ''];
  const query = new URLSearchParams({ ...more, ...(values.note && { note: values.note }) });
  return send(method, `${path}${path.includes('?') ? '&' : '?'}${query}`, body);
};

/**
 * Returns what the action would change with these values. `attempt` asks again.
 * @type {(action: Action, values: Values, attempt: number) => Preview}
 */
const usePreview = (action, values, attempt) => {
  const [preview, setPreview] = useState(/** @type {Preview} */ ({}));
  const asked = JSON.stringify([values, attempt]);
  const complete = (action.fields ?? []).every(f => !f.required || values[f.name]);
  useEffect(() => {
    if (action.diff || !complete) return;
    let wanted = true;
    const ask = () =>
      submit(action, values, { dry_run: 'true' })
        .then(({ value, warning }) => {
          const warnings = [warning, ...(value.warnings ?? [])].filter(Boolean).map(w => w.message ?? w);
          return { diff: value.diff, revision: value.revision, warnings };
        })
        .catch(e => {
          const isMissing = [404, 409].includes(e.status) && e.type !== 'urn:weir:problem:reach';
          if (wanted && open && action.otherwise && isMissing) propose(action.otherwise, open.near);
          return { error: e.message };
        })
        .then(result => wanted && setPreview({ ...result, asked }));
    const timer = setTimeout(ask, preview.asked ? TYPING_MS : 0);
    return () => {
      wanted = false;
      clearTimeout(timer);
    };
  }, [asked]);
  if (action.diff) return { diff: action.diff, warnings: [], asked };
  if (!complete) return { warnings: ['Fill in the fields to preview the change.'] };
  return { ...preview, asked: preview.asked === asked ? asked : undefined };
};

/** @param {{action: Action, close: () => void, onSecret: (key: string) => void}} props */
function Form({ action, close, onSecret }) {
  const note = { name: 'note', label: action.needsNote ? 'Reason' : 'Note (optional)', required: action.needsNote };
  /** @type {Field[]} */
  const fields = [...(action.fields ?? []), note];
  const [values, setValues] = useState(Object.fromEntries(fields.map(f => [f.name, String(f.value ?? '')])));
  const [failure, setFailure] = useState({ attempt: 0, text: '' });
  const [busy, setBusy] = useState(false);
  const preview = usePreview(action, values, failure.attempt);
  const final = typeof action.final === 'function' ? action.final(values) : action.final;
  const ready = !!preview.asked && !!preview.diff?.length && !busy; // only what is shown can be confirmed

  /** @param {Event} e */
  async function onSubmit(e) {
    e.preventDefault();
    if (!ready) return;
    setBusy(true);
    try {
      const condition = /** @type {Values} */ (
        preview.revision === undefined ? {} : { unchanged_since: String(preview.revision) }
      );
      const { value, revision, warning } = await submit(action, values, condition);
      const text = [action.done, warning && sentence(warning)].filter(Boolean).join(' ');
      notice = {
        text,
        undo: revision && !final ? undo(revision, `This reverts “${action.title}”.`, preview.diff ?? []) : undefined,
      };
      if (value?.key && value.customer) onSecret(value.key);
      else close();
    } catch (error) {
      setFailure({ attempt: failure.attempt + 1, text: explain(/** @type {import('./api.js').Failure} */ (error)) });
    }
    setBusy(false);
    refresh();
    setTimeout(refresh, SETTLING_MS);
    session.onChange();
  }

  const inputs = fields.map(f => input(f, values[f.name], value => setValues({ ...values, [f.name]: value })));
  const confirm = {
    'aria-disabled': !ready,
    autofocus: !action.fields && !action.needsNote,
    onClick: ignoreDoubleClick,
  };
  return t(
    'form',
    { onSubmit },
    t('p.stake', action.stake),
    t('div.fields', inputs),
    failure.text && t('p.failed', { role: 'alert' }, prose(failure.text)),
    t('div.preview', { 'aria-live': 'polite', 'aria-busy': !preview.asked }, previewed(preview)),
    final && t('p.final', t('strong', 'This cannot be undone. '), final),
    t(
      'div.buttons',
      t('button.do', confirm, action.label),
      t('button', { type: 'button', onClick: close }, action.label.startsWith('Cancel') ? 'Go back' : 'Cancel'),
    ),
  );
}

/** @param {MouseEvent} e */
const ignoreDoubleClick = e => e.detail > 1 && e.preventDefault();

/** @param {import('./api.js').Failure} failure */
function explain({ status, change, message }) {
  if (!status) return `${message} The change may have been applied. Check the Changes page before you try again.`;
  if (status !== 412) return sentence(message);
  return `${change?.who || 'Someone'} changed this while you were editing, so your change was not saved. Review the updated diff.`;
}

/** @param {Preview} preview */
function previewed({ diff, warnings, error }) {
  if (error) return t('p.failed', prose(sentence(error)));
  return [
    diff && (diff.length ? diffTable(diff, true) : t('p.why', 'No changes to apply.')),
    warnings?.map(warning => t('p.why', prose(sentence(warning)))) ?? t('p.why.waiting', 'Loading preview…'),
  ];
}

/** @type {(field: Field, value: string, set: (value: string) => void) => Child} */
const input = ({ name, label, type, options, required, hint }, value, set) => {
  /** @type {import('./el.js').Props} */
  const props = { name, value, required, onInput: e => set(e.target.value) };
  const choices = options?.map(([id, text = id]) => t('option', { value: id }, text));
  const control = choices
    ? t('select', props, choices)
    : t('input', { ...props, type, min: type === 'number' ? 0 : undefined, autocomplete: 'off' });
  return t('label', { class: name }, t('span', label), control, hint && t('small', hint));
};
