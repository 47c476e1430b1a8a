// Which features are on, and for whom?

import { call, useData } from './api.js';
import { act } from './dialog.js';
import { name, nothing, path, t } from './el.js';
import { percent, sentence } from './format.js';
import { loaded } from './parts.js';

/** @import { Action } from './dialog.js' */

export function Switches() {
  const none = nothing(
    'No feature flags yet.',
    'Feature flags tell your application which features are on for a request. Add one with ',
    t('code', 'weir switches set'),
    '.',
  );
  const content = loaded(useData('switches'), all => (all.length ? t('ul.keys.switches', all.map(row)) : none));
  return t('div.inner.reading', t('div.title', t('h1', 'Feature flags')), content);
}

/** @param {Switch} s */
const isOn = s => s.state === 'on' || s.state === 'true';

/** @param {Switch} s */
function row(s) {
  const whom = s.by ? `${s.share} of clients (by ${s.by})` : 'all requests';
  const terms = [
    `${isOn(s) ? 'Enabled for' : 'When enabled, this flag applies to'} ${whom} on ${s.routes?.join(', ') || 'all routes'}.`,
    typeof s.off_above === 'number' && ` Turns off when load reaches ${percent(s.off_above)}.`,
    s.source === 'file' ? ' Defined in the configuration file.' : ' Defined in the control store.',
  ];
  return t(
    'li',
    { key: s.name },
    t(
      'div.line',
      t('span.grow', t('strong', name(s.name)), t('span.tag', isOn(s) ? 'on' : 'off')),
      s.by && act(share(s)),
      act(toggle(s)),
    ),
    s.misfit ? t('p.failed', 'This gateway rejected the stored feature flag.') : t('p.why', terms),
    s.by_load && t('p.noroom', sentence(s.why)),
  );
}

/** @param {Switch} s */
const replacesFile = s =>
  s.source === 'file' && ' This overrides the flag in the configuration file until you undo the change.';

/** @type {(s: Switch) => Action} */
const toggle = s => {
  const state = isOn(s) ? 'off' : 'on';
  return {
    label: `Turn ${state}`,
    title: `Turn ${s.name} ${state}`,
    stake: ['Your application will see the change on the next request.', replacesFile(s)],
    request: () => ['PATCH', path`switches/${s.name}`, { state }],
    done: `${s.name} is ${state}.`,
  };
};

/** @type {(s: Switch) => Action} */
const share = s => ({
  label: 'Change rollout',
  title: `Change the rollout for ${s.name}`,
  stake: ['If you increase the percentage, clients that already have the feature keep it.', replacesFile(s)],
  fields: [{ name: 'share', label: 'Rollout percentage', value: parseFloat(s.share), required: true }],
  read: async () => ({ share: parseFloat((await call('GET', path`switches/${s.name}`)).share) }),
  request: values => ['PATCH', path`switches/${s.name}`, { share: values.share.trim().replace(/\s*%?$/, '%') }],
  done: `Rollout updated for ${s.name}.`,
});
