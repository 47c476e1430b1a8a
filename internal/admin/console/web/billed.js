// What a customer is billed for, by day. The numbers are the trace of its invoice, so the two agree.

import { useData, useZone } from './api.js';
import { nothing, t } from './el.js';
import { dayAfter, exact, monthName, shortDay, today } from './format.js';
import { h } from './lib/preact.js';
import { loaded } from './parts.js';
import { Strips } from './strips.js';

/** @param {InvoiceLine} line */
const isMetered = line => line.measure !== 'days' && !line.late;

/** @param {{customer: CustomerDetails}} props */
export function Billed({ customer: { name: id, bill } }) {
  const zone = useZone();
  const metered = bill.invoices.some(invoice => invoice.lines.some(isMetered));
  const query = new URLSearchParams({ month: bill.month, 'where.customer': id, by: 'day' });
  const reading = useData('invoice', metered ? `${query}` : null);
  if (!metered) return null;
  const chart = loaded(reading, ({ invoices }) => {
    const days = Array.from({ length: 31 }, (_, i) => dayAfter(`${bill.month}-01`, i)).filter(d =>
      d.startsWith(bill.month),
    );
    const lines = invoices.flatMap(invoice => invoice.lines).filter(line => line.trace);
    if (!lines.length) return nothing('This invoice has no daily breakdown.');
    const prices = Map.groupBy(lines, line => `${line.name} (${line.unit ?? line.measure.replace('_', ' ')})`);
    const signals = [...prices].map(([label, ofPrice]) => {
      const parts = ofPrice.flatMap(line => line.trace ?? []);
      const values = days.map(d => (d > today(zone) ? null : sum(parts.filter(part => part.start.startsWith(d)))));
      return { label, kind: 'served', values, overall: sum(parts), format: exact };
    });
    return h(Strips, {
      signals,
      stepMs: 86400e3,
      until: Date.parse(days[days.length - 1]),
      label: shortDay,
      bars: true,
      row: 66,
    });
  });
  return t('section.all.billed', t('h2', 'Daily billable usage', t('span.per', ` in ${monthName(bill.month)}`)), chart);
}

/** @param {{quantity: number}[]} parts */
const sum = parts => parts.reduce((total, part) => total + part.quantity, 0);
