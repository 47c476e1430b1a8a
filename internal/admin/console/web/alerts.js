// What is firing, what is silenced, and what is unusual?

import { Anomalies, Anomaly } from './anomaly.js';
import { useData } from './api.js';
import { act } from './dialog.js';
import { href, name, nothing, path, prose, t } from './el.js';
import { age, count, sentence, when } from './format.js';
import { h } from './lib/preact.js';
import { loaded } from './parts.js';

/** @import { Action } from './dialog.js' */

const RESOLVED_ROWS = 8;

/** A silence takes a value that ends in * as a prefix, so it would cover other alerts too. @param {Alert} a */
const hasPattern = a => Object.values(a.labels).some(value => value.endsWith('*'));

/** @param {{item: string}} props */
export const Alerts = ({ item }) => t('div.inner', item ? h(Anomaly, { key: item, id: item }) : h(Overview, {}));

function Overview() {
  return loaded(useData('alerts'), ({ alerts, resolved, silences, receivers }) => {
    const rank = (/** @type {Alert} */ a) => (a.silenced_by ? 2 : +(a.severity !== 'critical'));
    const firing = alerts.toSorted((a, b) => rank(a) - rank(b)).map(alertRow);
    const recent = resolved.slice(-RESOLVED_ROWS).reverse().map(alertRow);
    return [
      t('h1', alerts.length ? `${count(alerts.length, 'alert')} firing` : 'No alerts are firing'),
      !receivers.length &&
        t('p.why.after', 'To be notified of alerts, add ', t('code', 'alerts.receivers'), ' to the configuration.'),
      receivers.map(
        r =>
          r.error &&
          t(
            'p.failed.after',
            'The receiver ',
            name(r.name),
            ` is failing, with ${count(r.pending, 'message')} pending: ${r.error}`,
          ),
      ),
      t(
        'div.two',
        t(
          'div',
          firing.length > 0 && [t('h2', 'Firing'), t('ul.keys.firing', firing)],
          t('h2', 'Resolved'),
          recent.length ? t('ul.keys', recent) : nothing('No recently resolved alerts.'),
        ),
        t(
          'div',
          t('h2', 'Anomalies'),
          h(Anomalies, {}),
          t('h2', 'Silences'),
          silences.length ? t('ul.keys.silences', silences.map(silenceRow)) : nothing('No active silences.'),
        ),
      ),
    ];
  });
}

/** Returns the page that shows an alert's cause. @param {Record<string, string>} labels */
function cause({ anomaly, policy, pool, route }) {
  if (anomaly) return href('alerts', anomaly);
  if (policy) return href('limits', policy);
  return pool ? href('pools', pool) : route && href('routes', route);
}

/** Makes a sentence of an alert's summary. A name at its start keeps its case. @param {Alert} a */
function summaryOf({ summary, labels: { cause: _, ...subjects }, gateways }) {
  const [word] = summary.split(/[:,]? /);
  const isName = /[^a-z]/.test(word) || [...Object.values(subjects), ...(gateways ?? [])].includes(word);
  return isName ? summary.replace(/\.?$/, '.') : sentence(summary);
}

/** @param {Alert} a */
function alertRow(a) {
  const page = cause(a.labels);
  const quiet = a.ended || a.silenced_by;
  const summary = prose(summaryOf(a));
  return t(
    'li',
    { key: a.id },
    t(
      'div.line',
      t('p.summary', page ? t('a', { href: page }, summary) : summary),
      !quiet && !hasPattern(a) && act(silence(a)),
    ),
    t(
      'p.why',
      t(
        'span',
        { class: !quiet && (a.severity === 'critical' ? 'failed' : 'limited') },
        a.silenced_by && !a.ended ? 'silenced' : a.severity,
      ),
      ', ',
      t('code', a.kind),
      a.ended
        ? [', from ', when(a.began), ' to ', when(a.ended)]
        : [', since ', when(a.began), `, for ${age(a.began)}`, a.resolving && ', now resolving'],
    ),
  );
}

/** @param {Silence} s */
const matchOf = s =>
  Object.entries(s.match)
    .map(pair => pair.join('='))
    .join(' ');

/** @param {Silence} s */
const silenceRow = s =>
  t(
    'li',
    { key: s.id },
    t('div.line', t('span.grow', name(matchOf(s), 'key')), act(unsilence(s))),
    t('p.why', 'Until ', when(s.until), ', by ', name(s.who), s.note && [': ', t('q', s.note)]),
  );

/** @type {(a: Alert) => Action} */
const silence = a => ({
  label: 'Silence',
  title: `Silence this ${a.kind} alert`,
  stake: prose(
    `${summaryOf(a)} The alert stays in the list. Notifications resume if it is still firing when the silence expires.`,
  ),
  fields: [
    {
      name: 'length',
      label: 'Duration',
      value: '2h',
      options: [2, 8, 24, 168].map(hours => [`${hours}h`, hours < 24 ? `${hours} hours` : count(hours / 24, 'day')]),
    },
  ],
  request: ({ length }) => ['POST', 'silences', { match: { ...a.labels, kind: a.kind }, for: length }],
  done: 'Alert silenced.',
});

/** @type {(s: Silence) => Action} */
const unsilence = s => ({
  label: 'Remove silence',
  title: 'Remove this silence',
  stake: 'Notifications will resume for matching alerts.',
  request: () => ['DELETE', path`silences/${s.id}`],
  done: 'Silence removed.',
});
