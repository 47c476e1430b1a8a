// The backpressure settings, and the dialog that changes them.

import { call, useData } from './api.js';
import { act } from './dialog.js';
import { facts } from './el.js';
import { dimensionsOf } from './policyform.js';

/** @import { Action, Field, Values } from './dialog.js' */

/** The settings that the console offers. A name is a path in the section. @type {Field[]} */
const SETTINGS = [
  { name: 'load_shedding', label: 'Load shedding', options: [['on'], ['off']] },
  { name: 'load_threshold', label: 'Load threshold', hint: 'Shedding starts at this load, from 0.01 to 1.' },
  {
    name: 'concurrency.algorithm',
    label: 'Concurrency limit',
    options: [['fixed'], ['gradient'], ['vegas'], ['aimd']],
  },
  { name: 'queue.by', label: 'Fair queue by' },
  { name: 'queue.max_wait', label: 'Longest wait', hint: 'Such as 2s, or auto.' },
  { name: 'queue.max_length', label: 'Queue length', hint: 'A number, or auto.' },
  { name: 'circuit_breaker.failure_threshold', label: 'Failures that open a breaker', hint: 'A number, or auto.' },
  { name: 'circuit_breaker.timeout', label: 'Time that a breaker stays open', hint: 'Such as 30s, or auto.' },
];

/** What applies without a backpressure section, unless that is auto. @type {Values} */
const OMITTED = { load_threshold: '0.8', 'concurrency.algorithm': 'fixed', 'queue.by': '' };

/** @typedef {Record<string, unknown> | undefined} Group */

/** @type {(section: Backpressure, path: string) => string} */
const settingOf = (section, path) => {
  if (path === 'load_shedding') return section.load_shedding ? 'on' : 'off';
  const [group, key] = path.split('.');
  if (section['x-auto']?.[path]) return 'auto';
  if (section[group] == null) return OMITTED[path] ?? 'auto';
  return String((key ? /** @type {Group} */ (section[group])?.[key] : section[group]) ?? '');
};

/** @param {Backpressure} section */
export const settingFacts = section =>
  facts([
    ...SETTINGS.map(({ name, label }) => /** @type {[string, string]} */ ([label, settingOf(section, name) || 'none'])),
    ['Set through the API', section.by_api?.join(', ')],
  ]);

/** Returns a merge patch. Null restores a default. @param {Values} changed */
function patchOf(changed) {
  /** @type {Record<string, unknown>} */
  const patch = {};
  for (const [name, text] of Object.entries(changed)) {
    const [group, key] = name.split('.');
    const value = /^\d*\.?\d+$/.test(text) ? Number(text) : text || null;
    if (name === 'load_shedding') patch[name] = text === 'on' ? {} : null;
    else patch[group] = key ? { .../** @type {Group} */ (patch[group]), [key]: value } : value;
  }
  return patch;
}

/** @param {{section: Backpressure}} props */
export function ChangeSettings({ section }) {
  const dimensions = [['', 'none'], ...dimensionsOf(useData('config').value).map(id => [id])];
  /** @type {Action} */
  const action = {
    label: 'Change settings',
    confirm: 'Save',
    title: 'Change the backpressure settings',
    stake:
      'The change applies at once to all pools without their own settings. Until you undo it, the configuration file no longer applies to the groups of settings that you change.',
    fields: SETTINGS.map(field => ({
      ...field,
      value: settingOf(section, field.name),
      options: field.name === 'queue.by' ? dimensions : field.options,
    })),
    async read() {
      const latest = await call('GET', 'backpressure');
      return Object.fromEntries(SETTINGS.map(({ name }) => [name, settingOf(latest, name)]));
    },
    request: (_, changed) => ['PATCH', 'backpressure', patchOf(changed)],
    done: 'The backpressure settings were changed.',
  };
  return act(action, '');
}
