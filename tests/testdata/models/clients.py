"""Streams through the gateway at the first argument with OpenAI's and Anthropic's SDKs, in their default settings."""
import sys

import anthropic
import openai

url: str = sys.argv[1]
key: str = sys.argv[2]
messages: list[dict[str, str]] = [{"role": "user", "content": "hello"}]

chats = openai.OpenAI(base_url=url + "/v1", api_key=key).chat.completions
print("".join(chunk.choices[0].delta.content or "" for chunk in chats.create(model="m", messages=messages, stream=True)))
*_, last = chats.create(model="m", messages=messages, stream=True, stream_options={"include_usage": True})
print(last.usage.total_tokens)

with anthropic.Anthropic(base_url=url, api_key=key).messages.stream(model="m", messages=messages, max_tokens=128_000) as stream:
    print("".join(stream.text_stream), stream.get_final_message().usage.output_tokens)

try:
    openai.OpenAI(base_url=url + "/v1", api_key="mistyped").models.list()
except openai.AuthenticationError as error:
    print(error.code)
try:
    anthropic.Anthropic(base_url=url, api_key="mistyped").models.list()
except anthropic.AuthenticationError as error:
    print(error.body["type"], error.body["error"]["type"])
