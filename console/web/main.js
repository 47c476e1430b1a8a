// The frame around the views: navigation, the token, and a gateway that is gone.

import { login, poll, refresh, session, useData } from './api.js';
import { name, t } from './el.js';
import { Explain } from './explain.js';
import { Fleet } from './fleet.js';
import { clock } from './format.js';
import { useState } from './lib/hooks.js';
import { h, render } from './lib/preact.js';
import { Limits } from './limits.js';
import { Now } from './now.js';
import { useFocus } from './parts.js';
import { Pools } from './pools.js';

/** @type {{id: string, title: string, View: import('preact').FunctionComponent<{item: string, query: URLSearchParams}>}[]} */
const VIEWS = Object.entries({ Now, Limits, Pools, Explain, Fleet }).map(([title, View]) => ({ id: title.toLowerCase(), title, View }));

/** Reads #/VIEW/ITEM?QUERY. */
function place() {
  const [, id, item = '', query = ''] = location.hash.match(/^#\/(\w+)\/?([^?]*)(.*)/) ?? [];
  // Unlike decodeURIComponent, URLSearchParams accepts a stray percent sign.
  return { view: VIEWS.find(v => v.id === id) ?? VIEWS[0], item: new URLSearchParams(`=${item}`).get('') ?? '', query: new URLSearchParams(query) };
}

function Shell() {
  const { value: status, error } = useData('status');
  const { view, item, query } = place();
  const ready = session.at > 0 && !session.denied;
  const stale = ready && session.failures > 0;
  const retry = t('button', { onClick: refresh }, 'Try now');
  document.title = (session.failures ? '✕ ' : status?.level === 2 ? '● ' : '') + [view.title, status?.node, 'weir'].filter(Boolean).join(' – ');

  function content() {
    if (ready) return h(view.View, { key: view.id + query, item, query });
    if (session.denied) return h(Login, {});
    if (session.failures)
      return t('div.inner.narrow', t('h1', error), t('p', 'Check ', t('code', 'weir status'), ' and the log. This page keeps trying.'), t('p', retry));
    return t('p.inner.why.waiting', { role: 'status' }, 'Asking the gateway…');
  }
  const links = VIEWS.map(({ id, title }) => {
    const problems = status?.problems.filter(p => p.area === id) ?? [];
    const badge = problems.length > 0 && t(`span.badge.level${problems[0].level}`, problems.length, t('span.unseen', ' to look at'));
    return t('a', { href: `#/${id}`, 'aria-current': id === view.id && 'page' }, title, badge);
  });
  const pause = t('button.live', { onClick: togglePause }, t('span.clock', { class: stale && 'old' }, clock(session.at)), session.paused ? 'Resume' : 'Pause');
  return [
    t('button.skip', { onClick: () => document.querySelector('main')?.focus() }, 'Skip to content'),
    t('header.top', t('div.inner', t('span.brand', 'weir'), ready && status && [t('span.node', name(status.node)), t('nav', links), pause])),
    stale && t('div.gone', { role: 'alert' }, t('div.inner', t('p', t('strong', error), ` What you see is from ${clock(session.at)}.`), retry)),
    t('main', { tabIndex: -1, class: stale && 'old' }, content()),
  ];
}

function togglePause() {
  session.paused = !session.paused;
  session.onChange();
}

function Login() {
  const [token, setToken] = useState('');
  /** @param {Event} e */
  function onSubmit(e) {
    e.preventDefault();
    login(token.trim());
  }
  return t(
    'form.inner.narrow',
    { onSubmit },
    t('h1', 'This gateway needs a token'),
    t('p', 'Enter one of its ', t('code', 'admin.tokens'), '. The page forgets it when you reload or close the tab.'),
    session.token && t('p.fault', { role: 'alert' }, 'The gateway does not know that token.'),
    t('label', t('span', 'Token'), t('input', { ref: useFocus(true), type: 'password', required: true, onInput: e => setToken(e.target.value) })),
    t('button.do', 'Open'),
  );
}

let frame = 0;
const draw = () => render(h(Shell, {}), document.body);
session.onChange = () => {
  cancelAnimationFrame(frame);
  frame = requestAnimationFrame(draw);
};
addEventListener('hashchange', () => {
  if (!place().item) scrollTo(0, 0);
  draw();
});
document.body.replaceChildren();
draw();
setInterval(poll, 1000);
