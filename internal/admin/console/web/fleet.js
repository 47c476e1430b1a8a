// Do the gateways agree?

import { useData } from './api.js';
import { href, name, prose, t, table } from './el.js';
import { age, ms, num, percent } from './format.js';
import { h } from './lib/preact.js';
import { loaded, Problems } from './parts.js';

export function Fleet() {
  const cluster = useData('cluster');
  const control = useData('control');
  return t(
    'div.inner',
    loaded(cluster, value => membership(value, control.value?.members ?? [])),
    h(Problems, { view: 'fleet' }),
    t(
      'div.two.even',
      t('section.store', t('h2', 'Control store'), loaded(control, store)),
      cluster.value?.enabled && h(Excess, {}),
    ),
  );
}

/** @param {Cluster} cluster @param {string[]} expected the Raft members, which count even if no gateway has seen them */
function membership({ enabled, share, members = [] }, expected) {
  if (!enabled)
    return [
      t('h1', 'Standalone gateway'),
      t('p.lead', 'To share limits across gateways, add a ', t('code', 'cluster'), ' section to the configuration.'),
    ];
  const own = members.find(m => m.self)?.config;
  const differs = (/** @type {Member} */ m) => m.config && m.config !== own;
  const agreeing = members.filter(m => m.state === 'alive' && !differs(m)).length;
  const missing = expected.filter(id => !members.some(m => m.name === id));
  const all = members.length + missing.length;
  const heads = [
    t('th', 'Gateway'),
    t('th', 'State'),
    t('th', 'Configuration'),
    t('th.num', 'Lag'),
    t('th.num.rare', 'Round trip'),
    t('th.num.rare', 'Lost frames'),
  ];
  const rows = members.map(m =>
    t(
      'tr',
      t('th', name(m.name, 'key'), m.self && t('span.per.rare', ' (this gateway)')),
      m.state === 'alive' ? t('td', 'alive') : t('td.failed', `${m.state} for ${age(m.since)}`),
      t('td', t('code', m.config?.slice(0, 7) || '–'), differs(m) && t('strong.limited', ' differs')),
      t('td.num', ms(m.lag_ms)),
      t('td.num.rare', ms(m.rtt_ms)),
      t('td.num.rare', num(m.lost_frames)),
    ),
  );
  const absent = missing.map(id =>
    t('tr', t('th', name(id, 'key')), t('td.failed', { colSpan: 5 }, 'missing Raft member')),
  );
  return [
    t('h1', all > 1 ? `${agreeing} of ${all} gateways are in sync` : 'No other gateways are reachable'),
    share < 1 &&
      t(
        'p.lead.failed',
        `This gateway can’t reach enough of the other gateways, so it allows only ${percent(share)} of each shared limit.`,
      ),
    table('members', heads, [...rows, ...absent]),
  ];
}

/** @param {Control} control */
function store({ backend, health, leader, revision, gateways, warnings }) {
  const rows = gateways.map(g =>
    t(
      'tr',
      t('th', name(g.name, 'key')),
      t('td', { class: g.health !== 'ok' && 'failed' }, g.health),
      t('td.num', g.health === 'unreachable' ? '–' : g.applied),
    ),
  );
  return [
    t(
      'p',
      `The ${backend} store is `,
      t('strong', { class: health !== 'ok' && 'failed' }, health),
      ` at revision ${revision}.`,
      leader && ` The leader is ${leader}.`,
    ),
    warnings?.map(warning => t('p.limited', prose(warning))),
    table('after', [t('th', 'Gateway'), t('th', 'Health'), t('th.num', 'Applied revision')], rows),
  ];
}

function Excess() {
  const shared = (useData('policies').value ?? []).flatMap(p => (p.excess ? { policy: p.name, ...p.excess } : []));
  const worst = shared.sort((a, b) => b.seen - a.seen).slice(0, 10);
  const rows = worst.map(p =>
    t(
      'tr',
      t('th', t('a', { href: href('limits', p.policy) }, name(p.policy))),
      t('td.num', num(p.bound)),
      t('td.num', num(p.seen)),
    ),
  );
  return (
    rows.length > 0 &&
    t(
      'section',
      t('h2', 'Largest overages on shared limits'),
      table('', [t('th', 'Policy'), t('th.num', 'Upper bound'), t('th.num', 'Observed')], rows),
    )
  );
}
