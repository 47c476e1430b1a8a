// A dialog's fields: what its user has typed, on top of the values that the gateway has.

import { t } from './el.js';
import { useState } from './lib/hooks.js';

/** @import { Child } from './el.js' */
/** @typedef {Record<string, string>} Values */

/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} label
 * @property {string | number} [value] the current value, or a new item's default
 * @property {string | number} [proposed] a new value that counts as typed
 * @property {string} [type]
 * @property {string[][]} [options] values, each with an optional label
 * @property {boolean} [required]
 * @property {string | ((values: Values) => string)} [hint]
 * @property {(values: Values) => boolean} [applies] whether the field is shown, and counts as changed
 */

/**
 * Keeps the typed text apart from the current values, so that new data never replaces it.
 * @param {Field[]} all
 */
export function useFields(all) {
  const [current, setCurrent] = useState(Object.fromEntries(all.map(f => [f.name, String(f.value ?? '')])));
  const proposals = all.filter(f => f.proposed !== undefined);
  // `over` is the value that the user saw before typing.
  const [typed, setTyped] = useState(
    new Map(proposals.map(f => [f.name, { text: String(f.proposed), over: current[f.name] }])),
  );
  const values = Object.fromEntries(all.map(f => [f.name, typed.get(f.name)?.text ?? current[f.name]]));
  const fields = all.filter(f => f.applies?.(values) ?? true);
  const edited = fields.filter(f => f.name !== 'note' && values[f.name].trim() !== current[f.name].trim());
  const conflicts = edited.filter(f => typed.get(f.name)?.over !== current[f.name]);

  /** @type {(name: string, text: string, over?: string) => void} */
  const type = (name, text, over = typed.get(name)?.over ?? current[name]) =>
    setTyped(before => new Map(before).set(name, { text, over }));

  /** @param {Field} field */
  const conflict = ({ name, label }) =>
    t(
      'div.conflict',
      { role: 'alert' },
      t(
        'p.failed',
        `Someone else changed “${label}” from ${typed.get(name)?.over || 'empty'} to ${current[name] || 'empty'} while you were editing.`,
      ),
      t('button', { type: 'button', onClick: () => type(name, values[name], current[name]) }, 'Keep my value'),
      t('button', { type: 'button', onClick: () => type(name, current[name], current[name]) }, 'Use theirs'),
    );
  return {
    values,
    changed: Object.fromEntries(edited.map(f => [f.name, values[f.name].trim()])),
    isComplete: fields.every(f => !f.required || f.name === 'note' || values[f.name]),
    inputs: fields.map(f => input(f, values, text => type(f.name, text))),
    conflicts: conflicts.map(conflict),
    /** Takes the gateway's latest values. @param {Record<string, string | number | undefined>} latest */
    update: latest =>
      setCurrent(before => ({
        ...before,
        ...Object.fromEntries(Object.entries(latest).map(([name, value]) => [name, String(value ?? '')])),
      })),
  };
}

/** @type {(field: Field, values: Values, set: (value: string) => void) => Child} */
const input = ({ name, label, type, options, required, hint }, values, set) => {
  /** @type {import('./el.js').Props} */
  const props = { name, value: values[name], required, onInput: e => set(e.target.value) };
  const choices = options?.map(([id, text = id]) => t('option', { value: id }, text));
  const control = choices
    ? t('select', props, choices)
    : t('input', { ...props, type, min: type === 'number' ? 0 : undefined, autocomplete: 'off' });
  const advice = typeof hint === 'function' ? hint(values) : hint;
  return t('label', { key: name, class: name }, t('span', label), control, advice && t('small', advice));
};
