// Where does the gateway accept connections, and when do its certificates expire?

import { useData } from './api.js';
import { name, t, table } from './el.js';
import { dateTime, num, span } from './format.js';
import { heading, loaded, useFirst } from './parts.js';

const FIRST_ROWS = 10;
const NAMES = 6; // that a row shows

/** @param {Listener} l */
const listenerRow = l =>
  t(
    'tr',
    { key: l.name },
    t('th', name(l.name), t('p.why', name(l.address, 'key'))),
    t('td', l.protocols.join(', '), l.tls && ' with TLS'),
    t('td.num', num(l.connections)),
  );

/** @param {Certificate} c */
function certificateRow(c) {
  const left = Date.parse(c.expires) - Date.now();
  const names = c.names.map(host => [name(host, 'key'), ' ']);
  return t(
    'tr',
    t(
      'th',
      names.slice(0, NAMES),
      names.length > NAMES && t('details', t('summary', `${names.length - NAMES} more`), names.slice(NAMES)),
      t('p.why', name(c.file ?? 'from ACME')),
    ),
    t(
      'td.num',
      left < 0 ? t('strong.failed', 'expired') : `in ${span(left)}`,
      t('p.why', t('time', { dateTime: c.expires, title: c.expires }, dateTime(c.expires))),
    ),
  );
}

/** The page's search also filters these lists. @param {{matches: (text: string) => boolean}} props */
export function Listeners({ matches }) {
  const firstListeners = useFirst(FIRST_ROWS);
  const firstCertificates = useFirst(FIRST_ROWS);
  return loaded(useData('listeners'), ({ listeners, certificates }) => {
    const [ports, morePorts] = firstListeners(listeners.filter(l => matches(l.name) || matches(l.address)));
    const [certs, moreCerts] = firstCertificates(certificates.filter(c => [c.file ?? '', ...c.names].some(matches)));
    const portHeads = [t('th', 'Listener'), t('th', 'Protocols'), t('th.num', 'Connections')];
    const certHeads = [t('th', 'Names'), t('th.num', 'Expires')];
    return t(
      'div.two.halves',
      ports.length > 0 &&
        t('section', heading('Listeners'), table('listeners', portHeads, ports.map(listenerRow)), morePorts),
      certs.length > 0 &&
        t('section', heading('Certificates'), table('certificates', certHeads, certs.map(certificateRow)), moreCerts),
    );
  });
}
