// What a customer owes for this month so far.

import { fetchPage } from './api.js';
import { name, nothing, t, table } from './el.js';
import { exact, sentence } from './format.js';
import { useState } from './lib/hooks.js';
import { heading } from './parts.js';

/** @param {{customer: CustomerDetails}} props */
export function Bill({ customer: { name: id, bill } }) {
  const [error, setError] = useState('');
  async function download() {
    const page = await fetchPage(
      `invoice?${new URLSearchParams({ month: bill.month, 'where.customer': id, format: 'html' })}`,
    );
    const link = Object.assign(document.createElement('a'), {
      href: URL.createObjectURL(page),
      download: `invoice-${bill.month}-${id}.html`,
    });
    link.click();
    URL.revokeObjectURL(link.href);
    setError('');
  }
  const month = new Date(bill.month).toLocaleDateString('en', { month: 'long', timeZone: 'UTC' });
  const button =
    bill.invoices.length > 0 &&
    t('button.quiet', { onClick: () => download().catch(e => setError(e.message)) }, 'Download');
  const title = heading([`Invoice for ${month}`, t('span.per', bill.closed ? ' closed' : ' so far')], button);
  if (bill.error) return t('section', title, t('p.missing', sentence(bill.error)));
  return t(
    'section.bill',
    title,
    bill.invoices.length ? bill.invoices.map(invoice) : nothing('Nothing to pay.'),
    !bill.complete &&
      t(
        'p.limited',
        'The sum may be wrong. ',
        t('a', { href: '#/usage' }, 'See the gaps in usage'),
        ', or weir invoice.',
      ),
    error && t('p.failed', { role: 'alert' }, error),
  );
}

/** Amounts are shown as the gateway wrote them. @param {Invoice} invoice */
const invoice = ({ number, currency, lines, total }) =>
  table(
    'invoice',
    [t('th', number ?? 'Item'), t('th.num', currency)],
    [
      lines.map(line => t('tr', t('th', name(line.name), t('p.why', basis(line))), t('td.num', line.amount))),
      t('tr.total', t('th', 'Total'), t('td.num', `${total} ${currency}`)),
    ],
  );

/** @param {InvoiceLine} line */
function basis({ measure, quantity, price, per, tier, late }) {
  if (measure === 'days') return `${quantity} of ${per} days, at ${price} a month`;
  const rate = tier === 0 ? 'included' : `at ${price} ${per === 1 ? 'each' : `per ${exact(per)}`}`;
  return `${exact(quantity)} ${measure.replace('_', ' ')} ${rate}${late ? `, late from ${late}` : ''}`;
}
