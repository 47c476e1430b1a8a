package modelapi

import (
	"slices"
	"strings"
	"testing"

	"weir/internal/match/expr"
	"weir/internal/match/jsondoc"
	"weir/internal/match/jsonpick"
)

var all = Named([]string{"openai", "anthropic", "gemini", "ollama"})

const (
	chat         = "/v1/chat/completions"
	responses    = "/v1/responses"
	messages     = "/v1/messages"
	generate     = "/v1beta/models/gemini-2.5-pro:generateContent"
	embed        = "/v1beta/models/m:embedContent"
	interactions = "/v1beta/interactions"
)

func TestFind(t *testing.T) {
	f := func(s Set, want string, requests ...string) {
		t.Helper()
		for _, request := range requests {
			method, path, _ := strings.Cut(request, " ")
			got := "metered"
			if c := s.Find(method, []byte(path)); c == Unknown {
				got = "unknown"
			} else if c.Free {
				got = "free"
			}
			if got != want {
				t.Errorf("%s is %s, want %s", request, got, want)
			}
		}
	}
	f(all, "metered", "POST "+chat, "POST /chat/completions", "POST /embeddings", "POST /openai/deployments/gpt-4.1/chat/completions", "POST /v1/responses/compact",
		"POST /v1/projects/p/locations/l/publishers/google/models/m:streamGenerateContent", "POST /api/generate", "POST /api/embed")
	f(all, "free", "GET /v1/models", "GET /models", "GET /v1/models/llama3:8b", "GET /v1beta/models/m", "POST /api/show", "HEAD /", "OPTIONS "+chat,
		"POST /v1/responses/input_tokens", "DELETE /v1/responses/resp_1", "POST /v1/responses/resp_1/cancel")
	f(all, "unknown", "GET "+chat, "POST "+chat+"/", "POST /v1/files", "POST /v1/messages/batches", "POST /v1/threads/t/messages",
		"DELETE /v1/models/m", "POST /api/pull", "POST /api/embeddings", "POST /completion", "POST /v1beta/models/m:predict",
		"GET /v1/models/m:generateContent", "GET /metrics", "GET /metrics/", "POST /v1/batches%3F/api/show", "POST /v1/responses/resp_1")
	const vertex = "POST /v1/projects/p/locations/l/publishers/anthropic/models/"
	f(all, "metered", "POST "+interactions, "POST "+embed, "POST /v1beta/models/m:batchEmbedContents", "POST /openai/deployments/d/completions",
		vertex+"claude-sonnet-4@20250514:rawPredict", vertex+"claude-opus-4-1:streamRawPredict")
	f(all, "free", vertex+"count-tokens:rawPredict", "GET "+interactions+"/v1_a-b", "POST "+interactions+"/v1_a/cancel")
	f(Named([]string{"anthropic"}), "unknown", "POST "+chat, "POST /api/chat")
}

func estimate(path, body string) (Estimate, error) {
	var doc jsondoc.Document
	if err := doc.Parse([]byte(body)); err != nil {
		return Estimate{}, err
	}
	return all.Find(post, []byte(path)).Estimate(&doc)
}

func TestEstimatedOutput(t *testing.T) {
	f := func(path, body string, want int64) {
		t.Helper()
		if got, err := estimate(path, body); err != nil || got.Output != want {
			t.Errorf("%s: %d, %v; want %d", body, got.Output, err, want)
		}
	}
	f(chat, `{}`, 4096)
	f(chat, `{"max_tokens": 1, "max_completion_tokens": 9000, "n": 2}`, 18_000)
	f(chat, `{"max_tokens": 1, "n_predict": 700}`, 700)
	f(chat, `{"max_tokens": 1, "n_predict": -1}`, 4096)
	f(chat, `{"max_tokens": 1e2, "n": null}`, 100)
	f(chat, `{"max_tokens": 1e999, "n": 1e999}`, maxTokens)
	f("/v1/completions", `{"prompt": ["a", "b"], "max_tokens": 10, "best_of": 3}`, 60)
	f("/v1/completions", `{"prompt": [1, 2], "max_tokens": 10}`, 10)
	f(generate, `{"generation_config": {"maxOutputTokens": 70, "candidate_count": 2}}`, 140)
	f("/api/generate", `{"options": {"num_predict": 70}}`, 70)
	f("/api/embed", `{"options": {"num_predict": 70}}`, 0)
	for _, body := range []string{`{"max_tokens": "5"}`, `{"max_tokens": 1, "max_tokens": 9}`, `{"Max_Tokens": 9}`} {
		if _, err := estimate(chat, body); err == nil {
			t.Errorf("%s is accepted", body)
		}
	}
}

func TestMediaHaveAFlatEstimate(t *testing.T) {
	photo := strings.Repeat("QUJD", 170_000)
	f := func(path, body string, media int64) {
		t.Helper()
		got, err := estimate(path, strings.ReplaceAll(body, "@", photo))
		if low := media * mediumTokens; err != nil || got.Input < low || got.Input > low+50 || got.LeastInput > 10 {
			t.Errorf("%s: %+v, %v", body, got, err)
		}
	}
	f(chat, `{"messages": [{"content": [{"image_url": {"url": "data:image/png;base64,@"}}, {"input_audio": {"data": "@"}}]}]}`, 2)
	f(chat, `{"tools": [{"properties": {"image_url": {"type": "string"}}}]}`, 0)
	f(responses, `{"input": [{"image_url": "data:image/png;base64,@"}, {"file_data": "@"}]}`, 2)
	f(messages, `{"messages": [{"content": [{"source": {"type": "base64", "data": "@"}}]}]}`, 1)
	f(generate, `{"contents": [{"parts": [{"inlineData": {"mimeType": "a/b", "data" : "@"}}, {"inline_data": {"data": "@"}}]}]}`, 2)
	f(generate, `{"contents": [{"parts": [{"fileData": {"fileUri": "https://example.com/a"}}]}]}`, 1)
	f("/api/chat", `{"messages": [{"images": ["@", "@", "@"], "content": "What?"}]}`, 3)

	for path, body := range map[string]string{
		chat:     `{"messages": [{"content": "data:image/png;base64,` + photo + `"}]}`,
		messages: `{"source": {"type": "text", "data": "a document ` + photo + `"}}`,
	} {
		if got, _ := estimate(path, body); got.Input != int64(len(body)/3) {
			t.Errorf("text at %s counts %d tokens", path, got.Input)
		}
	}
	if got, _ := estimate(responses, `{"input": [{"encrypted_content": "`+photo+`"}]}`); got.LeastInput != 0 {
		t.Errorf("encrypted reasoning is guessed at %d tokens", got.LeastInput)
	}
}

func TestTextWithoutSpacesIsGuessed(t *testing.T) {
	for _, word := range []string{`\u4f60`, `\"ab\"`} {
		if got, _ := estimate(chat, `{"prompt": "`+strings.Repeat(word, 500)+`"}`); got.LeastInput != 600 {
			t.Errorf("%s is guessed at %d tokens", word, got.LeastInput)
		}
	}
}

// read returns the report on a response, which is a stream if it has several events.
func read(t *testing.T, path string, events ...string) Report {
	t.Helper()
	c := all.Find(post, []byte(path))
	format := jsonpick.Document
	if len(events) > 1 {
		format = jsonpick.Lines
	}
	picker := jsonpick.New(c.Paths(), format)
	for piece := range slices.Chunk([]byte(strings.Join(events, "\n")+"\n"), 7) {
		picker.Write(piece)
	}
	picked, err := picker.End(true)
	if err != nil {
		t.Fatal(err)
	}
	return c.Read(picked)
}

func TestReportedTokens(t *testing.T) {
	f := func(path string, input, cached, output int64, events ...string) {
		t.Helper()
		got := read(t, path, events...)
		if want := (expr.Tokens{Input: input, Cached: cached, Output: output, CacheWrite: got.CacheWrite}); !got.HasUsage || got.Tokens != want {
			t.Errorf("%s: %+v, want %+v", events, got, want)
		}
	}
	f(chat, 10, 4, 5, `{"usage": {"prompt_tokens": 10, "completion_tokens": 5, "prompt_tokens_details": {"cached_tokens": 4}}}`)
	f(chat, 10, 0, 90, `{"usage": {"prompt_tokens": 10, "completion_tokens": 5, "total_tokens": 100}}`)
	f(chat, 0, 0, 5, `{"usage": {"prompt_tokens": -7, "completion_tokens": 5, "prompt_tokens_details": {"cached_tokens": 4}}}`)
	f("/v1/embeddings", 8, 0, 0, `{"usage": {"total_tokens": 8}}`)
	f(responses, 10, 4, 5, `{"type": "response.created", "response": {"usage": null}}`,
		`{"type": "response.completed", "response": {"usage": {"input_tokens": 10, "output_tokens": 5, "input_tokens_details": {"cached_tokens": 4}}}}`)
	f(messages, 17, 4, 50, `{"message": {"usage": {"input_tokens": 10, "cache_creation_input_tokens": 3, "cache_read_input_tokens": 4, "output_tokens": 1}}}`,
		`{"usage": {"input_tokens": null, "output_tokens": 50}}`)
	f(messages, 180_014, 4, 3505, `{"usage": {"input_tokens": 10, "cache_read_input_tokens": 4, "output_tokens": 5, "iterations": [`+
		`{"type": "compaction", "input_tokens": 180000, "output_tokens": 3500},`+
		`{"type": "message", "input_tokens": 10, "cache_read_input_tokens": 4, "output_tokens": 5}]}}`)
	f(messages, 10, 0, 5, `{"usage": {"input_tokens": 10, "output_tokens": 5, "iterations": []}}`)
	f(generate, 12, 4, 25, `{"usageMetadata": {"promptTokenCount": 10, "toolUsePromptTokenCount": 2, "cachedContentTokenCount": 4,`+
		`"candidatesTokenCount": 5, "thoughtsTokenCount": 20, "totalTokenCount": 37}}`)
	f("/api/generate", 10, 0, 5, `{"response": "a", "done": false}`, `{"done": true, "prompt_eval_count": 10, "eval_count": 5}`)
	f("/api/generate", 0, 0, 0, `{"done": true, "done_reason": "load"}`)
	f("/api/embed", 10, 0, 0, `{"embeddings": [[0.1]], "prompt_eval_count": 10}`)
	f("/api/chat", 10, 4, 5, `{"done": true, "prompt_eval_count": 10, "prompt_eval_cached_count": 4, "eval_count": 5}`)
	f(embed, 8, 0, 0, `{"embedding": {"values": [0.1]}, "usageMetadata": {"promptTokenCount": 8}}`)
	f(generate, 8, 0, 0, `{"promptFeedback": {"blockReason": "SAFETY"}, "usageMetadata": {"promptTokenCount": 8, "totalTokenCount": 9}}`)

	const interaction = `{"usage": {"total_input_tokens": 100, "total_cached_tokens": 4, "total_output_tokens": 10, "total_thought_tokens": 20}}`
	f(interactions, 100, 4, 30, interaction)
	f(interactions, 100, 4, 30, `{"event_type": "step.delta", "delta": {"text": "a"}}`,
		`{"event_type": "interaction.completed", "interaction": `+interaction+`}`)
}

func TestCacheWrites(t *testing.T) {
	for path, usage := range map[string]string{
		messages:  `"input_tokens": 3, "cache_creation_input_tokens": 3, "cache_read_input_tokens": 4`,
		chat:      `"prompt_tokens": 10, "prompt_tokens_details": {"cached_tokens": 4, "cache_write_tokens": 3}`,
		responses: `"input_tokens": 10, "input_tokens_details": {"cached_tokens": 4, "cache_write_tokens": 3}`,
	} {
		if got := read(t, path, `{"usage": {`+usage+`}}`); got.Tokens != (expr.Tokens{Input: 10, Cached: 4, CacheWrite: 3}) {
			t.Errorf("%s: %+v", path, got)
		}
	}
}

func TestResponsesWithoutUsage(t *testing.T) {
	f := func(path string, failed bool, events ...string) {
		t.Helper()
		if got := read(t, path, events...); got.HasUsage || got.Failed != failed {
			t.Errorf("%s: %+v", events, got)
		}
	}
	const text, last = `{"choices": [{"delta": {"content": "a"}, "finish_reason": null}]}`, `{"choices": [{"finish_reason": "stop"}]}`
	f(chat, false, text, last)
	f(chat, false, `{"choices": [], "error": null}`)
	f(chat, false, `{"content": "another"}`, `{"content": "format"}`)
	f(chat, true, text, text)
	f(chat, true, text, last, `{"error": {}}`)
	f(responses, true, `{"type": "response.created"}`, `{"type": "response.failed"}`)
	f(responses, false, `{"type": "response.created"}`, `{"type": "response.completed"}`)
	f("/api/chat", true, `{"done": false}`, `{"done": false}`)
	f("/api/chat", false, `{"another": "format"}`)
	f("/api/chat", false, `{"message": {"content": "a"}, "done": false}`)
}

func TestStoppedCall(t *testing.T) {
	f := func(path string, input, output int64, events ...string) {
		t.Helper()
		if got := read(t, path, events...).Guess(Estimate{LeastInput: 7}); got != (expr.Tokens{Input: input, Output: output}) {
			t.Errorf("%s: %+v", events, got)
		}
	}
	f(chat, 7, 2, `{"choices": [{"delta": {"content": ""}}]}`, `{"choices": [{"delta": {"content": "a"}}]}`, `{"choices": [{"delta": {"content": "b"}}]}`)
	start, long := `{"message": {"usage": {"input_tokens": 3, "output_tokens": 1}}}`, `{"delta": {"text": "`+strings.Repeat(" ", 100)+`"}}`
	f(messages, 3, 40, start, long, long)
	f(messages, 3, 4, start, long, `{"delta": {"stop_reason": "end_turn"}, "usage": {"output_tokens": 4}}`)
}

func FuzzEstimate(f *testing.F) {
	f.Add(`{"messages": [{"image_url": {"url": "a"}, "b": ["\"}"]}], "max_tokens": 5}`)
	f.Fuzz(func(t *testing.T, body string) {
		if got, err := estimate(chat, body); err == nil && (got.Input < got.LeastInput || got.Output < 1 || got.Output > maxTokens) {
			t.Errorf("%+v", got)
		}
	})
}
