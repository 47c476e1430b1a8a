// An MCP server with sessions. It has those fixtures of the conformance suite that use the transport in different ways.
import { randomUUID } from "node:crypto";
import { createMcpExpressApp } from "@modelcontextprotocol/sdk/server/express.js";
import { McpServer } from "@modelcontextprotocol/sdk/server/mcp.js";
import { StreamableHTTPServerTransport } from "@modelcontextprotocol/sdk/server/streamableHttp.js";

/** @param {string} words */
const text = (words) => ({ type: "text", text: words });

/** @returns {McpServer} */
function newServer() {
  const mcp = new McpServer({ name: "test", version: "1" }, { capabilities: { logging: {} } });
  const about = { description: "A fixture" };
  const done = { content: [text("Done")] };
  const messages = [{ role: "user", content: text("Hi") }];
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

/** @type {Map<string, StreamableHTTPServerTransport>} */
const sessions = new Map();
const app = createMcpExpressApp();
app.all("/mcp", async (request, response) => {
  let transport = sessions.get(request.headers["mcp-session-id"]);
  if (!transport) {
    transport = new StreamableHTTPServerTransport({
      sessionIdGenerator: randomUUID,
      onsessioninitialized: (id) => sessions.set(id, transport),
    });
    await newServer().connect(transport);
  }
  await transport.handleRequest(request, response, request.body);
});
app.listen(Number(process.argv[2]), "127.0.0.1");
