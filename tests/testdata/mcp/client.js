// Calls https://mcp.example.com/mcp with the SDK. The arguments are a scenario, the SDK's version, and the ports of the
// gateways, which get the requests in turn.
import assert from "node:assert/strict";
import dns from "node:dns";
import * as v2 from "@modelcontextprotocol/client";
import { ClientCredentialsProvider } from "@modelcontextprotocol/sdk/client/auth-extensions.js";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";
import { ElicitRequestSchema } from "@modelcontextprotocol/sdk/types.js";

const [scenario, version, ...ports] = process.argv.slice(2);
const sdk = version === "2" ? v2 : { Client, ClientCredentialsProvider, StreamableHTTPClientTransport };
const origin = "https://mcp.example.com";

// Every name leads to this machine.
const lookup = dns.lookup;
dns.lookup = (_name, ...rest) => lookup("127.0.0.1", ...rest);

let requests = 0;
/** @type {typeof fetch} */
function viaGateways(url, init) {
  const port = ports[requests++ % ports.length];
  return fetch(String(url).replace(origin, `http://mcp.example.com:${port}`), init);
}

let confirmations = 0;
/** @param {string} user */
async function connect(user) {
  const options = { capabilities: { elicitation: { form: {} } }, versionNegotiation: { mode: { pin: "2026-07-28" } } };
  const client = new sdk.Client({ name: "test", version: "1" }, options);
  client.setRequestHandler(version === "2" ? "elicitation/create" : ElicitRequestSchema, () => {
    confirmations++;
    return { action: "accept", content: {} };
  });
  const authProvider = new sdk.ClientCredentialsProvider({ clientId: user, clientSecret: "secret", expectedIssuer: process.env.ISSUER });
  await client.connect(new sdk.StreamableHTTPClientTransport(new URL(`${origin}/mcp`), { fetch: viaGateways, authProvider }));
  return client;
}

/** Returns the server's port, and the length of the query that it got. */
async function search(client, query) {
  const { content } = await client.callTool({ name: "search", arguments: { query } });
  return { server: content[0].text, length: Number(content[1].text) };
}

const scenarios = {
  async tools() {
    const client = await connect("ann");
    assert.equal((await search(client, "x".repeat(4 << 20))).length, 4 << 20);

    // The limit is two calls.
    const deploy = () => client.callTool({ name: "deploy", arguments: {} });
    assert.equal((await deploy()).content[0].text, "Deployed");
    assert.equal((await deploy()).content[0].text, "Deployed");
    await assert.rejects(deploy, /policy tools allows 2 per 1h/);
    assert.equal(confirmations, 2);
    await client.close();
  },

  // Each user's session stays on one server. It goes on until SERVERS different ones have had a session.
  async sessions() {
    const servers = new Set();
    for (let user = 0; servers.size < Number(process.env.SERVERS); user++) {
      assert.ok(user < 40, "one server gets all sessions");
      const client = await connect(`user${user}`);
      const { server } = await search(client, "x");
      for (let i = 0; i < 10; i++) assert.equal((await search(client, "x")).server, server);
      servers.add(server);
      await client.transport.terminateSession();
      await client.close();
    }
  },
};
await scenarios[scenario]();
