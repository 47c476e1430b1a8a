// The amount in a form: money for a quota that charges prices, and otherwise whole units.

import { decimal } from './format.js';

/** @type {(name: string, label: string, currency?: string) => import('./dialog.js').Field} */
export const amountField = (name, label, currency) => ({
  name,
  label: `${label} (${currency ?? 'units'})`,
  type: currency ? 'text' : 'number',
});

/** Writes units as the field takes them. @type {(units?: number, currency?: string) => string} */
export const toText = (units, currency) => (currency && units != null ? decimal(units) : String(units ?? ''));

/** Reads the field, or throws an error for its user. @type {(text: string, currency?: string) => number} */
export const toUnits = (text, currency) => {
  const [, whole, fraction = ''] = text.trim().match(currency ? /^(\d+)(?:\.(\d{1,6}))?$/ : /^(\d+)$/) ?? [];
  if (!whole)
    throw new Error(
      currency ? `Enter an amount in ${currency}, such as 20 or 19.99.` : 'Enter a whole number of units.',
    );
  const units = Number(currency ? whole + fraction.padEnd(6, '0') : whole);
  if (!Number.isSafeInteger(units)) throw new Error('That amount is too large.');
  return units;
};
