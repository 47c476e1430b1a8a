// Each request to this server describes a call, which one of the four SDKs then makes. If the request is aborted, so is the call.
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import Anthropic from "@anthropic-ai/sdk";
import { GoogleGenAI } from "@google/genai";
import { Ollama } from "ollama";
import OpenAI from "openai";

/** @typedef {{API: string, Stream: boolean, URL: string, Key: string, ID: number}} Call */

const model = "m";
const messages = [{ role: "user", content: "Hello" }];

/**
 * @template T
 * @param {AsyncIterable<T>} events
 * @param {(event: T) => string | null | undefined} textOf
 */
async function join(events, textOf) {
  let text = "";
  for await (const event of events) text += textOf(event) ?? "";
  return text;
}

// Retries are off, because the test's ledger has one entry for each call.
/** @param {Call} call */
const settings = (call) => ({ apiKey: call.Key, maxRetries: 0, defaultHeaders: { "x-call": `${call.ID}` } });

/** @type {Record<string, (call: Call, signal: AbortSignal) => Promise<string>>} */
const sdks = {
  async chat(call, signal) {
    const client = new OpenAI({ ...settings(call), baseURL: `${call.URL}/v1` });
    const answer = await client.chat.completions.create({ model, messages, stream: call.Stream }, { signal });
    return call.Stream ? join(answer, (e) => e.choices[0]?.delta.content) : answer.choices[0].message.content;
  },

  async responses(call, signal) {
    const client = new OpenAI({ ...settings(call), baseURL: `${call.URL}/v1` });
    const answer = await client.responses.create({ model, input: "Hello", stream: call.Stream }, { signal });
    return call.Stream ? join(answer, (e) => e.delta) : answer.output_text;
  },

  async anthropic(call, signal) {
    const client = new Anthropic({ ...settings(call), baseURL: call.URL });
    const answer = await client.messages.create({ model, messages, max_tokens: 4000, stream: call.Stream }, { signal });
    return call.Stream ? join(answer, (e) => e.delta?.text) : answer.content[0].text;
  },

  async gemini(call, signal) {
    const httpOptions = { baseUrl: call.URL, headers: { "x-call": `${call.ID}` } };
    const { models } = new GoogleGenAI({ apiKey: call.Key, httpOptions });
    const request = { model, contents: "Hello", config: { abortSignal: signal } };
    return call.Stream ? join(await models.generateContentStream(request), (e) => e.text) : (await models.generateContent(request)).text;
  },

  async ollama(call, signal) {
    const headers = { authorization: `Bearer ${call.Key}`, "x-call": `${call.ID}` };
    const client = new Ollama({ host: call.URL, headers, fetch: (url, init) => fetch(url, { ...init, signal }) });
    const answer = await client.chat({ model, messages, stream: call.Stream });
    return call.Stream ? join(answer, (e) => e.message.content) : answer.message.content;
  },
};

createServer(async (request, response) => {
  const left = new AbortController();
  response.on("close", () => response.writableEnded || left.abort());
  try {
    const call = /** @type {Call} */ (await json(request));
    response.end(await sdks[call.API](call, left.signal));
  } catch (error) {
    response.writeHead(500).end(`${error.message}`);
  }
}).listen(Number(process.argv[2]), "127.0.0.1");
