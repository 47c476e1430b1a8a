// What would happen to this request, step by step?

import { call, useCurrencies } from './api.js';
import { facts, href, name, nothing, prose, t } from './el.js';
import { allowance, count, num, percent, sentence, span, worth } from './format.js';
import { gauge } from './gauge.js';
import { useEffect, useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { pauseNote, permitsInUse, sharing, tenantName } from './permits.js';
import { isWell } from './pools.js';

/** @import { Child } from './el.js' */

const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS'];

/** @param {{query: URLSearchParams}} props */
export function Explain({ query }) {
  const [form, setForm] = useState({
    method: query.get('method') ?? 'GET',
    url: query.get('url') ?? '/',
    headers: query.getAll('h').join('\n'),
    remote: query.get('remote') ?? '',
    customer: query.get('customer') ?? '',
  });
  const [answer, setAnswer] = useState(nothing('Enter a request to see which route, limits and pool apply.'));
  const ask = async () => call('POST', 'explain', { ...form, headers: parseHeaders(form.headers) });
  /** @param {Event} [event] */
  function onSubmit(event) {
    event?.preventDefault();
    ask()
      .then(steps)
      .catch(e => t('p.fault', { role: 'alert' }, e.message))
      .then(setAnswer);
  }
  useEffect(() => {
    if (query.has('url')) onSubmit();
  }, []);
  /** @type {(field: keyof typeof form) => import('./el.js').Props} */
  const bind = field => ({
    value: form[field],
    spellcheck: false,
    autocapitalize: 'none',
    onInput: e => setForm({ ...form, [field]: e.target.value }),
  });
  const methods = METHODS.map(method => t('option', method));
  const fields = [
    t(
      'div.line',
      t('label', t('span', 'Method'), t('select', bind('method'), methods)),
      t('label.grow', t('span', 'URL or path'), t('input', { ...bind('url'), required: true })),
    ),
    t('label', t('span', 'Headers (one per line)'), t('textarea', { ...bind('headers'), rows: 4 })),
    t('label', t('span', 'Client address (defaults to yours)'), t('input', bind('remote'))),
    t('label', t('span', 'Customer (instead of an API key)'), t('input', bind('customer'))),
    t('button.do', 'Explain'),
  ];
  return t(
    'div.inner.explain',
    t(
      'section',
      t('h1', 'Explain a request'),
      t('p.why', 'The request is not sent and doesn’t count toward any limit.'),
      t('form', { onSubmit }, fields),
    ),
    t('section.answer', { 'aria-live': 'polite' }, answer),
  );
}

/** @param {string} text */
function parseHeaders(text) {
  const headers = new Map();
  for (const [i, line] of text.split('\n').entries()) {
    const [, field, value] = line.trim().match(/^([^:\s]+)\s*:\s*(.*)/) ?? [];
    if (field) headers.set(field, [...(headers.get(field) ?? []), value]);
    else if (line.trim()) throw new Error(`Use the format "name: value" on header line ${i + 1}.`);
  }
  return Object.fromEntries(headers);
}

/** @type {(state: 'ok' | 'stop' | 'later', title: Child, ...body: Child[]) => Child} */
const step = (state, title, ...body) => t('li', { class: state }, t('h3', title), body);

/** @param {Explanation} e */
function steps(e) {
  const passes = e.verdict === 'pass';
  const dimensions = Object.entries(e.dimensions ?? {}).filter(
    ([id]) => !['host', 'method', 'path', 'route'].includes(id),
  );
  const skipped = e.considered?.map(c => !c.matched && t('p.why', 'Skipped ', name(c.route), c.why && `: ${c.why}`));
  return [
    passes
      ? t('h2.verdict', 'The request would be allowed')
      : t('h2.verdict.stops', `The request would be ${e.status === 429 ? 'limited' : 'refused'} with ${e.status}`),
    e.detail && t('p.lead', prose(sentence(e.detail))),
    t(
      'ol.way',
      e.route ? step('ok', ['Route ', name(e.route)], skipped) : step('stop', 'No matching route', skipped),
      dimensions.length > 0 &&
        step('ok', 'Dimensions', facts(dimensions.map(([id, value]) => [id, name(value, 'key')]))),
      e.route && h(LimitStep, { policies: e.policies ?? [], passes }),
      passes && e.cache && step('ok', `Cache: ${e.cache}`),
      e.pools?.map(pool => poolStep(pool, passes)),
      passes && e.answer && step('ok', 'The gateway responds directly', t('code', e.answer)),
      passes && e.upstream && step('ok', 'Forwarded as', t('code', e.upstream)),
    ),
  ];
}

/** @param {ExplainedPolicy} p */
const holdsBack = p => !p.allowed && p.mode === 'enforce' && p.action !== 'tag';

/** @param {{policies: ExplainedPolicy[], passes: boolean}} props */
function LimitStep({ policies, passes }) {
  const currencyOf = useCurrencies();
  const applied = policies.filter(p => p.applies);
  const skipped = policies.filter(p => !p.applies).map(p => t('li', name(p.policy), `: ${p.why}`));
  const rows = applied.map(p => {
    const currency = currencyOf(p.policy);
    const left = p.limit < 0 ? 'allowed' : `${worth(p.remaining, currency, num)} left`;
    const retry = p.retry_after_ms ?? 0;
    const refusal = p.penalized ? 'under a penalty' : p.action === 'queue' ? 'queue full' : 'limited';
    const over = holdsBack(p)
      ? `${passes ? 'queued' : refusal}${retry > 0 ? ` for ${span(retry)}` : ''}`
      : 'over the limit, but allowed';
    const verdict = p.allowed
      ? t('strong.num', p.wait_ms ? `queued for ${span(p.wait_ms)}` : left)
      : t('strong.num.limited', over);
    return t(
      'li',
      t(
        'div.line',
        t('a.grow', { href: href('limits', p.policy) }, name(p.policy)),
        t('span.by', allowance({ ...p, currency })),
        verdict,
      ),
      gauge({ used: p.limit ? 1 - p.remaining / (p.burst || p.limit) : 1, full: !p.allowed }),
      p.by_address && t('span.by', `Counted by address, because the request has no ${p.by_address.join(' or ')}`),
    );
  });
  return step(
    !passes && applied.some(holdsBack) ? 'stop' : 'ok',
    count(applied.length, 'limit'),
    t('ul.keys', rows),
    skipped.length > 0 && t('details', t('summary', `${skipped.length} skipped`), t('ul', skipped)),
  );
}

/** @type {(explained: ExplainedPool, passes: boolean) => Child} */
const poolStep = (explained, passes) => {
  const { pool, share, endpoints, queue } = explained;
  const work = queue?.work?.tenants?.find(tenant => tenant.name === queue.work?.tenant);
  const where = queue?.fleet ? 'in the fleet' : 'on this gateway';
  return step(
    passes ? 'ok' : 'later',
    ['Pool ', name(pool), share < 1 && ` (${percent(share)})`],
    t('p', `${endpoints.filter(isWell).length} of ${endpoints.length} endpoints healthy, ${permitsInUse(explained)}.`),
    pauseNote(explained),
    sharing(explained),
    queue?.fleet?.problems?.map(problem => t('p.fault', sentence(problem))),
    work &&
      t(
        'p',
        'This tenant (',
        tenantName(work.name),
        `) accounts for ${percent(work.share)} of the recent work ${where}.`,
      ),
    queue &&
      !queue.at_once &&
      t(
        'p',
        queue.refused
          ? `The pool would refuse the request: ${queue.refused}.`
          : `The request would wait behind ${count(queue.before ?? 0, 'request')}.`,
      ),
  );
};
