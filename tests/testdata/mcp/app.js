// An MCP server. Version 1 of the SDK serves the clients with sessions, and version 2 those of the protocol 2026-07-28.
// If ISSUER is set, it requires a token and publishes OAuth metadata.
import { randomUUID } from "node:crypto";
import { toNodeHandler } from "@modelcontextprotocol/node";
import { requireBearerAuth } from "@modelcontextprotocol/sdk/server/auth/middleware/bearerAuth.js";
import { getOAuthProtectedResourceMetadataUrl, mcpAuthMetadataRouter } from "@modelcontextprotocol/sdk/server/auth/router.js";
import { McpServer } from "@modelcontextprotocol/sdk/server/mcp.js";
import { localhostHostValidation } from "@modelcontextprotocol/sdk/server/middleware/hostHeaderValidation.js";
import { StreamableHTTPServerTransport } from "@modelcontextprotocol/sdk/server/streamableHttp.js";
import * as v2 from "@modelcontextprotocol/server";
import express from "express";
import { z } from "zod";

const port = process.argv[2];

/** @param {string} words */
const text = (words) => ({ type: "text", text: words });

const searchInput = z.object({ query: z.string() });
const search = ({ query }) => ({ content: [text(port), text(String(query.length))] });
const question = { message: "Deploy?", requestedSchema: { type: "object", properties: {} } };
const deployed = { content: [text("Deployed")] };

/** @returns {v2.McpServer} */
function newStatelessServer() {
  const mcp = new v2.McpServer({ name: "test", version: "1" });
  mcp.registerTool("search", { description: "A fixture", inputSchema: searchInput }, search);
  mcp.registerTool("deploy", {}, (call) => {
    const isConfirmed = v2.inputResponse(call.mcpReq.inputResponses, "sure").action === "accept";
    return isConfirmed ? deployed : v2.inputRequired({ inputRequests: { sure: v2.inputRequired.elicit(question) } });
  });
  return mcp;
}

/** @returns {McpServer} */
function newSessionServer() {
  const mcp = new McpServer({ name: "test", version: "1" }, { capabilities: { logging: {} } });
  const about = { description: "A fixture" };
  const done = { content: [text("Done")] };
  const messages = [{ role: "user", content: text("Hi") }];
  mcp.registerTool("search", { description: "A fixture", inputSchema: searchInput }, search);
  mcp.registerTool("deploy", about, async (call) => {
    await mcp.server.elicitInput(question, { relatedRequestId: call.requestId });
    return deployed;
  });

  // These are the fixtures of the conformance suite that use the transport in different ways.
  mcp.registerTool("test_simple_text", about, () => done);
  mcp.registerTool("test_error_handling", about, () => ({ ...done, isError: true }));
  mcp.registerTool("test_tool_with_logging", about, async (call) => {
    for (const data of ["one", "two", "three"]) {
      await call.sendNotification({ method: "notifications/message", params: { level: "info", data } });
    }
    return done;
  });
  mcp.registerTool("test_sampling", about, async (call) => {
    const reply = await mcp.server.createMessage({ messages, maxTokens: 9 }, { relatedRequestId: call.requestId });
    return { content: [reply.content] };
  });
  mcp.registerPrompt("test_simple_prompt", about, () => ({ messages }));
  mcp.registerResource("text", "test://static-text", about, (uri) => ({
    contents: [{ uri: uri.href, mimeType: "text/plain", text: "Hi" }],
  }));
  return mcp;
}

// This is the SDK's createMcpExpressApp, but with room for large arguments.
const app = express();
app.use(localhostHostValidation(), express.json({ limit: "5mb" }));

const issuer = process.env.ISSUER;
if (issuer) {
  const resourceServerUrl = new URL("https://mcp.example.com/mcp");
  const verifier = { verifyAccessToken: async (token) => ({ token, scopes: [], expiresAt: Date.now() / 1000 + 60 }) };
  app.use(mcpAuthMetadataRouter({ resourceServerUrl, oauthMetadata: { issuer } }));
  app.use("/mcp", requireBearerAuth({ verifier, resourceMetadataUrl: getOAuthProtectedResourceMetadataUrl(resourceServerUrl) }));
}

/** @type {Map<string, StreamableHTTPServerTransport>} */
const sessions = new Map();
const stateless = toNodeHandler(v2.createMcpHandler(newStatelessServer, { responseMode: process.env.RESPONSE_MODE }));
app.all("/mcp", async (request, response) => {
  if (request.headers["mcp-protocol-version"] >= "2026") return stateless(request, response, request.body);
  let transport = sessions.get(request.headers["mcp-session-id"]);
  if (!transport) {
    transport = new StreamableHTTPServerTransport({
      sessionIdGenerator: randomUUID,
      onsessioninitialized: (id) => sessions.set(id, transport),
    });
    await newSessionServer().connect(transport);
  }
  await transport.handleRequest(request, response, request.body);
});
app.listen(Number(port), "127.0.0.1");
