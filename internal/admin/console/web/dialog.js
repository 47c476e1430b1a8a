// The one way to change something: show the diff, confirm, and offer Undo.

import { refresh, send, session, useAdmin } from './api.js';
import { diffTable } from './diff.js';
import { prose, t } from './el.js';
import { useFields } from './fields.js';
import { sentence } from './format.js';
import { useEffect, useLayoutEffect, useRef, useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { Copy } from './parts.js';

/** @import { Child } from './el.js' */
/** @typedef {import('./fields.js').Field} Field */
/** @typedef {import('./fields.js').Values} Values */
/** @typedef {[method: string, path: string, body?: object]} Request */

/**
 * @typedef {object} Action
 * @property {string} label of its button
 * @property {string} [confirm] label of the dialog's button, if that differs
 * @property {string} title
 * @property {Child | ((values: Values) => Child)} stake what it does to clients
 * @property {Field[]} [fields]
 * @property {(values: Values, changed: Values) => Request} [request] an edit's body has only what is in `changed`
 * @property {() => Promise<Record<string, string | number | undefined>>} [read] an edit's current values, by field
 * @property {string | ((values: Values, changed: Values) => string)} [paste] instead of a request: what to put into the configuration file
 * @property {Difference[]} [diff] only for a call that has no dry run
 * @property {string | ((values: Values) => string)} [final] why there is no Undo
 * @property {Action} [otherwise] what to propose if the store lacks what the request names
 * @property {boolean} [needsNote]
 * @property {string | ((values: Values) => string)} [done] what the page says afterwards
 */

/** @typedef {{asked?: string, diff?: Difference[], revision?: number, warnings?: string[], error?: string,
 *   isInvalid?: boolean}} Preview */

const TYPING_MS = 250;
const SHORT_FORM = 6; // fields; a longer form has its preview beside it
const SETTLING_MS = 1500; // until alerts and the other gateways have followed a change

/** @type {{action: Action, near: DOMRect, page: string} | undefined} */
let open;
/** @type {{text: string, undo?: Action} | undefined} */
let notice;
/** Whether a change is on its way. Its dialog must stay open, because the response may hold a secret. */
let isWorking = false;

// A dialog or a notice belongs to its page. The list of changes keeps offering Undo.
addEventListener('hashchange', () => {
  notice = undefined;
  // The event can come after the new page was drawn, and has opened a dialog of its own.
  if (open?.page !== location.hash && !isWorking) document.querySelector('dialog')?.close();
});
addEventListener('beforeunload', e => isWorking && e.preventDefault());
addEventListener('keydown', e => isWorking && e.key === 'Escape' && e.preventDefault());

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
    if (isWorking) return ref.current?.showModal(); // a phone's Back gesture can't be prevented
    open = undefined;
    session.onChange();
  }
  const isLong = Number(action.fields?.length) > SHORT_FORM;
  const style = { '--x': `${near.left}px`, '--y': `${near.bottom + 8}px` };
  let content = /** @type {Child} */ (h(Form, { key: action, action, close, onSecret: setSecret }));
  if (secret) content = handOver('Copy the API key now. You won’t be able to see it again.', secret, close);
  if (typeof action.paste === 'string') content = handOver(textOf(action.stake, {}), action.paste, close);
  else if (action.paste) content = h(Snippet, { action, write: action.paste, close });
  return t(
    'dialog',
    {
      ref,
      style,
      onClose,
      class: isLong && 'wide',
      'aria-labelledby': 'dialog-title',
    },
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
 * A form for something that only the file can change. It shows what to paste instead of a diff. The action's request is only
 * tried, to find invalid values.
 * @param {{action: Action, write: (values: Values, changed: Values) => string, close: () => void}} props
 */
function Snippet({ action, write, close }) {
  const typed = useFields(action.fields ?? []);
  const text = write(typed.values, typed.changed);
  const { error, isInvalid } = usePreview(action, typed, 0);
  return t(
    'form',
    { onSubmit: e => e.preventDefault() },
    entry(action, typed),
    t(
      'div.outcome',
      text && isInvalid && t('p.failed', { role: 'alert' }, prose(sentence(error ?? ''))),
      text ? t('pre', text) : t('p.preview.why', 'Change a field to see what to paste.'),
    ),
    t('div.buttons', text && h(Copy, { text, inForm: true }), t('button', { type: 'button', onClick: close }, 'Close')),
  );
}

/** @type {(action: Action, typed: Typed, inert?: boolean) => Child} */
const entry = (action, typed, inert) =>
  t('div.entry', { inert }, t('p.stake', textOf(action.stake, typed.values)), t('div.fields', typed.inputs));

/** @type {<T>(text: T | ((values: Values) => T), values: Values) => T} */
const textOf = (text, values) => (text instanceof Function ? text(values) : text);

/** @typedef {ReturnType<typeof useFields>} Typed */

/**
 * Makes an action's call, with further parameters.
 * @type {(action: Action, typed: Typed, more: Values) => ReturnType<typeof send>}
 */
const submit = (action, { values, changed }, more) => {
  const [method, path, body] = action.request?.(values, changed) ?? ['', ''];
  const query = new URLSearchParams({ ...more, ...(values.note && { note: values.note }) });
  return send(method, `${path}${path.includes('?') ? '&' : '?'}${query}`, body);
};

/** @type {(action: Action, typed: Typed) => Promise<Preview>} */
const dryRun = async (action, typed) => {
  if (action.read && !Object.keys(typed.changed).length) return { diff: [], warnings: [] };
  const { value, warning } = await submit(action, typed, { dry_run: 'true' });
  const warnings = [warning, ...(value.warnings ?? [])].filter(Boolean).map(w => w.message ?? w);
  return { diff: value.diff, revision: value.revision, warnings };
};

/**
 * Makes the change that was previewed. Another admin's change in between is no conflict if the preview is still true.
 * @type {(action: Action, typed: Typed, preview: Preview) => ReturnType<typeof send>}
 */
const commit = async (action, typed, { revision, diff, warnings }) => {
  if (revision === undefined) return submit(action, typed, {});
  try {
    return await submit(action, typed, { unchanged_since: String(revision) });
  } catch (error) {
    if (/** @type {import('./api.js').Failure} */ (error).status !== 412) throw error;
    const latest = await dryRun(action, typed).catch(() => undefined);
    if (JSON.stringify([latest?.diff, latest?.warnings]) !== JSON.stringify([diff, warnings])) throw error;
    return submit(action, typed, { unchanged_since: String(latest?.revision) });
  }
};

/**
 * Returns what the action would change with these values. `attempt` asks again.
 * @type {(action: Action, typed: Typed, attempt: number) => Preview}
 */
const usePreview = (action, typed, attempt) => {
  const [preview, setPreview] = useState(/** @type {Preview} */ ({}));
  const asked = JSON.stringify([typed.values, typed.changed, attempt]);
  useEffect(() => {
    if (action.diff || !typed.isComplete) return;
    let wanted = true;
    async function ask() {
      let result;
      try {
        result = await dryRun(action, typed);
        // This read follows the dry run, so any later change fails the condition on the dry run's revision.
        const latest = await action.read?.();
        if (wanted && latest) typed.update(latest);
      } catch (error) {
        const { status, type, message } = /** @type {import('./api.js').Failure} */ (error);
        const isMissing = (status === 404 || status === 409) && type !== 'urn:weir:problem:reach';
        if (wanted && open && action.otherwise && isMissing) propose(action.otherwise, open.near);
        result = { error: message, isInvalid: status === 422 };
      }
      if (wanted) setPreview({ ...result, asked });
    }
    const timer = setTimeout(ask, preview.asked ? TYPING_MS : 0);
    return () => {
      wanted = false;
      clearTimeout(timer);
    };
  }, [asked]);
  if (action.diff) return { diff: action.diff, warnings: [], asked };
  if (!typed.isComplete) return { warnings: ['Fill in the fields to preview the change.'] };
  return { ...preview, asked: preview.asked === asked ? asked : undefined };
};

/** @param {{action: Action, close: () => void, onSecret: (key: string) => void}} props */
function Form({ action, close, onSecret }) {
  const note = { name: 'note', label: action.needsNote ? 'Reason' : 'Note (optional)', required: action.needsNote };
  const typed = useFields([...(action.fields ?? []), note]);
  const [failure, setFailure] = useState({ attempt: 0, text: '' });
  const [busy, setBusy] = useState(false);
  const preview = usePreview(action, typed, failure.attempt);
  const final = textOf(action.final, typed.values);
  const isShown = !!preview.asked && !!preview.diff?.length; // only what is shown can be confirmed
  const ready = isShown && !typed.conflicts.length && !busy;

  /** @param {Event} e */
  async function onSubmit(e) {
    e.preventDefault();
    if (!ready || isWorking) return;
    isWorking = true;
    setBusy(true);
    try {
      const { value, revision, warning } = await commit(action, typed, preview);
      const text = [textOf(action.done, typed.values), warning && sentence(warning)].filter(Boolean).join(' ');
      notice = {
        text,
        undo: revision && !final ? undo(revision, `This reverts “${action.title}”.`, preview.diff ?? []) : undefined,
      };
      if (value?.key && value.customer) onSecret(value.key);
      else close();
    } catch (error) {
      setFailure({ attempt: failure.attempt + 1, text: explain(/** @type {import('./api.js').Failure} */ (error)) });
    }
    isWorking = false;
    setBusy(false);
    refresh();
    setTimeout(refresh, SETTLING_MS);
    session.onChange();
  }

  const confirm = {
    'aria-disabled': !ready,
    autofocus: !action.fields && !action.needsNote,
    onClick: ignoreDoubleClick,
  };
  const cancel = action.label.startsWith('Cancel') ? 'Go back' : 'Cancel';
  return t(
    'form',
    { onSubmit },
    entry(action, typed, busy),
    t(
      'div.outcome',
      { tabIndex: 0, role: 'group', 'aria-label': 'Preview' },
      failure.text && t('p.failed', { role: 'alert' }, prose(failure.text)),
      typed.conflicts,
      t('div.preview', { 'aria-live': 'polite', 'aria-busy': !preview.asked }, previewed(preview)),
    ),
    final && t('p.final', t('strong', 'This cannot be undone. '), final),
    t(
      'div.buttons',
      t('button.do', confirm, action.confirm ?? action.label),
      t('button', { type: 'button', disabled: busy, onClick: close }, cancel),
      t('p.why', { role: 'status' }, busy && 'Applying the change…'),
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
    warnings?.map(warning => t('p.why', prose(sentence(warning)))) ?? t('p.why.waiting', 'Loading preview…'),
    diff && (diff.length ? diffTable(diff, true) : t('p.why', 'No changes to apply.')),
  ];
}
