// An OpenID provider with one machine client. Usage: node provider.mjs PORT KEYS_DIR KID...
// It signs with the first key and publishes all. A key that KEYS_DIR lacks is made.
import { generateKeyPairSync } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import Provider from 'oidc-provider';

const [port, directory, ...kids] = process.argv.slice(2);

function key(kid) {
  const file = join(directory, `${kid}.json`);
  if (!existsSync(file)) {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    writeFileSync(file, JSON.stringify({ ...privateKey.export({ format: 'jwk' }), kid }));
  }
  return JSON.parse(readFileSync(file));
}

const provider = new Provider(`http://127.0.0.1:${port}`, {
  jwks: { keys: kids.map(key) },
  clients: [{ client_id: 'acme', client_secret: 'secret', grant_types: ['client_credentials'], redirect_uris: [], response_types: [] }],
  features: {
    clientCredentials: { enabled: true },
    resourceIndicators: {
      getResourceServerInfo: () => ({ scope: 'read write', accessTokenFormat: 'jwt' }),
    },
  },
});
provider.listen(port, '127.0.0.1');
