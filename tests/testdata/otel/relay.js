// Listens on 127.0.0.1 at the port given. For /a/b/c it calls /b/c at NEXT_HOP, and returns that response. It copies no header.
const { NodeSDK } = require("@opentelemetry/sdk-node");
const { HttpInstrumentation } = require("@opentelemetry/instrumentation-http");

new NodeSDK({ instrumentations: [new HttpInstrumentation()] }).start();

const http = require("http");

http
  .createServer((request, response) => {
    const rest = request.url.slice(request.url.indexOf("/", 1));
    http.get(process.env.NEXT_HOP + rest, (answer) => answer.pipe(response));
  })
  .listen(Number(process.argv[2]), "127.0.0.1");
