// One invoice: its lines, its download, and its place on a customer's page.

import { fetchPage } from './api.js';
import { href, name, nothing, t, table } from './el.js';
import { exact, sentence, singular } from './format.js';
import { useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { heading } from './parts.js';

/** A button that saves invoices as a file. @param {{label: string, query: Record<string, string>, file: string}} props */
export function Download({ label, query, file }) {
  const [error, setError] = useState('');
  async function download() {
    const content = await fetchPage(`invoice?${new URLSearchParams(query)}`);
    const link = Object.assign(document.createElement('a'), { href: URL.createObjectURL(content), download: file });
    link.click();
    URL.revokeObjectURL(link.href);
    setError('');
  }
  return [
    error && t('span.failed', { role: 'alert' }, error),
    t('button.quiet', { onClick: () => download().catch(e => setError(e.message)) }, label),
  ];
}

/** @param {{customer: CustomerDetails}} props */
export function Bill({ customer: { name: id, bill } }) {
  const query = { month: bill.month, 'where.customer': id, format: 'html' };
  const month = new Date(bill.month).toLocaleDateString('en', { month: 'long', timeZone: 'UTC' });
  const button =
    bill.invoices.length > 0 && h(Download, { label: 'Download', query, file: `invoice-${bill.month}-${id}.html` });
  const title = heading([`Invoice for ${month}`, t('span.per', bill.closed ? ' (closed)' : ' so far')], button);
  if (bill.error) return t('section', title, t('p.missing', sentence(bill.error)));
  return t(
    'section.bill',
    title,
    bill.invoices.length ? bill.invoices.map(invoiceTable) : nothing('No charges.'),
    !bill.complete &&
      t('p.limited', 'The total may be wrong. ', t('a', { href: href('invoices', bill.month) }, 'See why'), '.'),
  );
}

/** Amounts are shown as the gateway wrote them. @param {Invoice} invoice */
export const invoiceTable = ({ number, currency, lines, total }) =>
  table(
    'invoice',
    [t('th', number ?? 'Item'), t('th.num', currency)],
    [
      lines.map(line => t('tr', t('th', name(line.name), t('p.why', basis(line))), t('td.num', line.amount))),
      t('tr.total', t('th', 'Total'), t('td.num', `${total} ${currency}`)),
    ],
  );

/** @param {InvoiceLine} line */
function basis({ measure, unit, quantity, price, per, tier, late }) {
  if (measure === 'days') return `${quantity} of ${per} days, at ${price} a month`;
  const rate = tier === 0 ? 'included' : `at ${price} ${per === 1 ? 'each' : `per ${exact(per)}`}`;
  const things = unit ?? measure.replace('_', ' ');
  return `${exact(quantity)} ${Math.abs(quantity) === 1 ? singular(things) : things} ${rate}${late ? `, carried over from ${late}` : ''}`;
}
