// What does a month come to, who owes it, and can it be closed?

import { useData } from './api.js';
import { act } from './dialog.js';
import { href, name, nothing, path, prose, t, table } from './el.js';
import { count, day, exact, monthName, sentence, today } from './format.js';
import { Download, invoiceTable } from './invoice.js';
import { customerOf } from './keyactions.js';
import { useRef, useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { loaded, useSearch, useSells } from './parts.js';
import { isSecret } from './search.js';

const LARGEST = 50;
const MONTHS = 24;

/** @param {{item: string}} props */
export function Invoices({ item }) {
  const { value, error } = useData('config'); // It has no figures, so its time isn't shown.
  const page = loaded({ value, error }, ({ usage }) => {
    const current = today(usage.timezone).slice(0, 7);
    const month = /^\d{4}-(0[1-9]|1[0-2])$/.test(item) ? item : current;
    return [t('div.title', t('h1', 'Invoices'), monthField(current, month)), h(Month, { key: month, month })];
  });
  return t('div.inner.month', page);
}

/**
 * Lists the months before the current one and before the chosen one, so that any month can be reached.
 * @type {(current: string, chosen: string) => import('./el.js').Child}
 */
const monthField = (current, chosen) => {
  const months = [current, chosen].flatMap(last => {
    const [year, month] = last.split('-').map(Number);
    return Array.from({ length: MONTHS }, (_, i) => new Date(Date.UTC(year, month - 1 - i)).toISOString().slice(0, 7));
  });
  return t(
    'select',
    { 'aria-label': 'Month', value: chosen, onInput: e => location.assign(href('invoices', e.target.value)) },
    [...new Set(months)].map(id => t('option', { value: id }, monthName(id))),
  );
};

/** @param {{month: string}} props */
function Month({ month }) {
  const sells = useSells();
  const search = useSearch('Customer or invoice number');
  const [submitted, setSubmitted] = useState(''); // each search prices the whole month, so typing starts none
  const query = new URLSearchParams({ month, search: search.text && submitted, limit: `${LARGEST}` });
  const reading = useData('invoice/top', `${query}`);
  const last = useRef(reading); // stays during a search, so that nothing jumps
  if (reading.value || reading.error) last.current = reading;
  /** @param {Event} e */
  function onSubmit(e) {
    e.preventDefault();
    setSubmitted(isSecret(search.text) ? 'weir_' : search.text.trim());
  }
  return loaded(last.current, top => [
    t(
      'div.heading',
      t(
        'h2',
        top.count ? total(top) : 'No invoices',
        top.count > 0 && t('span.per', ` in ${count(top.count, 'invoice')}`),
      ),
      t(
        'div.line',
        top.count > 0 &&
          h(Download, { label: 'Download CSV', query: { month, format: 'csv' }, file: `invoices-${month}.csv` }),
        top.ended && top.complete && !top.closing && act(close(top), ''),
      ),
    ),
    t('p.lead', state(top)),
    warnings(top, sells),
    top.count > 0 && [
      t('form.tools', { onSubmit }, search.field, t('button', last.current === reading ? 'Search' : 'Searching…')),
      list(top),
    ],
  ]);
}

/** @param {TopInvoices} top */
const total = ({ totals }) =>
  Object.entries(totals)
    .map(([currency, sum]) => `${sum} ${currency}`)
    .join(' and ');

/** @param {TopInvoices} top */
function state({ month, closing, ended, complete }) {
  if (closing)
    return [
      `Closed on ${day(closing.at)}`,
      closing.by && [' by ', name(closing.by)],
      closing.note ? [': ', t('q', closing.note)] : '.',
    ];
  if (!ended) return 'These invoices are drafts. You can close the month after it ends.';
  return complete
    ? 'The month has ended and is ready to close.'
    : [
        'The month has ended. Fix the problems below before you close it, or accept the totals with ',
        t('code', `weir invoice close --month ${month} --allow-incomplete`),
        '.',
      ];
}

/** @type {(top: TopInvoices, sells?: boolean) => import('./el.js').Child} */
const warnings = ({ gaps, accepted, notices, unpriced_requests: unpriced }, sells) => [
  gaps?.map(gap => [
    t('p.failed', 'The total may be wrong. ', name(gap.gateway, 'key'), `: ${sentence(gap.detail)}`),
    t('p.why', gap.id ? t('a', { href: '#/usage' }, 'View usage gaps') : gap.fix && prose(sentence(gap.fix))),
  ]),
  sells &&
    unpriced > 0 &&
    t('p.limited', `No price applies to ${count(unpriced, 'request')}. Run weir invoice for details.`),
  notices?.map(notice => t('p.why', prose(sentence(notice.detail)))),
  accepted &&
    t(
      'details.why',
      t('summary', count(accepted.length, 'accepted gap')),
      accepted.map(gap =>
        t('p', name(gap.gateway, 'key'), `: ${sentence(gap.detail)} Accepted by ${gap.accepted?.by}.`),
      ),
    ),
];

/** @param {TopInvoices} top */
function list({ month, invoices, matches, closing }) {
  if (!matches) return nothing('No matching invoices.');
  const heads = [
    t('th', 'Customer'),
    t('th.rare', 'Plan'),
    closing && [t('th.rare', 'Number'), t('th.rare', 'Due')],
    t('th.num', 'Total'),
    t('th', t('span.unseen', 'Details')),
  ];
  const rows = invoices.map(invoice =>
    h(Row, { key: JSON.stringify([invoice.payer, invoice.currency]), month, invoice }),
  );
  return [
    table('invoices', heads, rows),
    matches > rows.length &&
      t(
        'p.why.after',
        `Showing the ${rows.length} largest of ${exact(matches)} invoices. Download the CSV for the full list.`,
      ),
  ];
}

/** @param {{month: string, invoice: Invoice}} props */
function Row({ month, invoice }) {
  const [open, setOpen] = useState(false);
  const { payer, number, due, lines } = invoice;
  const label = Object.values(payer).join(', ') || 'unnamed';
  const customer = customerOf(['customer'], payer.customer);
  const plans = new Set(lines.map(line => line.plan).filter(Boolean));
  const filters = Object.fromEntries(Object.entries(payer).map(([id, value]) => [`where.${id}`, value]));
  const details = Object.entries(invoice.details ?? {}).map(([id, value]) => t('p.why', `${id}: `, t('bdi', value)));
  const download = {
    label: 'Download',
    query: { ...filters, month, format: 'html' },
    file: `invoice-${month}-${label}.html`,
  };
  return [
    t(
      'tr',
      t('th', customer ? t('a', { href: href('customers', customer) }, name(label)) : name(label)),
      t('td.rare', [...plans].join(', ')),
      number && [t('td.rare', name(number, 'key')), t('td.rare', due ? day(due) : '–')],
      t('td.num', `${invoice.total} ${invoice.currency}`),
      t('td.num', t('button.quiet', { 'aria-expanded': open, onClick: () => setOpen(!open) }, open ? 'Hide' : 'Show')),
    ),
    open &&
      t('tr', t('td.unfolded', { colSpan: number ? 6 : 4 }, details, invoiceTable(invoice), h(Download, download))),
  ];
}

/** @type {(top: TopInvoices) => import('./dialog.js').Action} */
const close = top => ({
  label: 'Close month',
  title: `Close ${monthName(top.month)}`,
  stake: top.count
    ? `This finalizes ${count(top.count, 'invoice')} totaling ${total(top)}.`
    : 'The month has no invoices.',
  diff: [{ path: `invoices.${top.month}`, old: 'draft', new: 'closed' }],
  request: () => ['POST', path`invoice/close?month=${top.month}`],
  final: 'Usage that arrives later is billed on the next invoices.',
  done: `${monthName(top.month)} is closed.`,
});
