// Calls the gateway at the given URL with both SDKs in their default settings.
import assert from "node:assert/strict";
import Anthropic from "@anthropic-ai/sdk";
import OpenAI from "openai";

const url = process.argv[2];
const openai = new OpenAI({ baseURL: `${url}/v1`, apiKey: "test" });
const anthropic = new Anthropic({ baseURL: url, apiKey: "test" });
const prompt = { model: "m", messages: [{ role: "user", content: "Hi" }] };
const chat = { ...prompt, max_tokens: 1000 };
const input = { model: "m", input: "Hi" };

/** @param {string} tenant */
const as = (tenant) => ({ headers: { "x-tenant": tenant } });

/** @param {Promise<AsyncIterable<unknown>>} stream */
async function countEvents(stream) {
  let events = 0;
  for await (const _ of await stream) events++;
  return events;
}

assert.equal((await openai.chat.completions.create(chat)).choices[0].message.content, "Hi");
assert.equal((await openai.responses.create(input)).usage.total_tokens, 900);
assert.equal((await openai.embeddings.create(input)).usage.total_tokens, 900);
assert.equal((await anthropic.messages.create(chat)).usage.output_tokens, 800);
assert.equal(await countEvents(openai.chat.completions.create({ ...chat, stream: true })), 1);
assert.equal(await countEvents(openai.responses.create({ ...input, stream: true })), 2);
assert.equal(await countEvents(anthropic.messages.create({ ...chat, stream: true })), 3);

// These are free.
assert.equal((await openai.models.list()).data[0].id, "m");
assert.equal((await anthropic.models.list()).data[0].id, "m");
assert.equal((await openai.responses.inputTokens.count(input)).input_tokens, 7);
assert.equal((await anthropic.messages.countTokens(prompt)).input_tokens, 7);
await openai.models.retrieve("vendor/m");

// Each SDK is refused by a rate, and succeeds by its own retry.
for (const [client, create] of [
  [openai, (/** @type {OpenAI} */ c) => c.chat.completions.create(chat, as("hasty"))],
  [anthropic, (/** @type {Anthropic} */ c) => c.messages.create(chat, as("hasty"))],
]) {
  let limited = false;
  /** @type {typeof fetch} */
  const watch = async (...args) => {
    const response = await fetch(...args);
    limited ||= response.status === 429;
    return response;
  };
  for (let i = 0; i < 50 && !limited; i++) await create(client.withOptions({ fetch: watch }));
  assert.ok(limited);
}

// Fifty calls each ask for a tenth of the quota. With their prompts, nine fit. The server holds those until the rest are refused.
let refused = 0;
const crowd = Array.from({ length: 50 }, async () => {
  try {
    await openai.chat.completions.create({ ...prompt, max_completion_tokens: 100_000 }, as("crowd"));
  } catch (error) {
    assert.equal(error.status, 429);
    if (++refused === 41) await openai.models.retrieve("release");
  }
});
await Promise.all(crowd);
assert.equal(refused, 41);

await assert.rejects(
  openai.chat.completions.create({ ...prompt, max_tokens: 999_000 }),
  (error) => error.status === 429 && error.headers.get("x-should-retry") === "false",
);
