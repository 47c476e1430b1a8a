// Listens on 127.0.0.1 at the port given. Each response says what the SDK has made of the request's trace.
const { trace } = require("@opentelemetry/api");
const { NodeSDK } = require("@opentelemetry/sdk-node");
const { HttpInstrumentation } = require("@opentelemetry/instrumentation-http");

new NodeSDK({ instrumentations: [new HttpInstrumentation()] }).start();

require("http")
  .createServer((request, response) => {
    const span = trace.getActiveSpan();
    const { traceId, traceState } = span.spanContext();
    const parent = span.parentSpanContext?.spanId ?? "none";
    response.end(`recording=${span.isRecording()} trace=${traceId} parent=${parent} state=${traceState?.serialize() || "none"}`);
  })
  .listen(Number(process.argv[2]), "127.0.0.1");
