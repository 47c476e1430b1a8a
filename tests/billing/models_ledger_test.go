package billing

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
)

// This file has a model server that keeps its own ledger. It knows the rules for interrupted calls, and nothing of weir's code.

// tokenCount has no token twice: input leaves out the cached ones.
type tokenCount struct{ input, cached, output int }

func (c tokenCount) plus(o tokenCount) tokenCount {
	return tokenCount{c.input + o.input, c.cached + o.cached, c.output + o.output}
}

// modelPiece is a part of a response. If it reports usage, that is the usage so far.
type modelPiece struct {
	text    string
	reports *tokenCount
}

// modelAPI writes responses whose text is "Hi!". The last piece that reports usage has all of it.
type modelAPI struct {
	path, streamPath, keyHeader, streamType string
	errorEvent                              string
	plain                                   func(tokenCount) string
	stream                                  func(tokenCount) []modelPiece
}

func sseEvent(name, format string, args ...any) string {
	if name != "" {
		name = "event: " + name + "\n"
	}
	return name + "data: " + fmt.Sprintf(format, args...) + "\n\n"
}

func chatUsage(c tokenCount) string {
	return fmt.Sprintf(`{"prompt_tokens":%d,"completion_tokens":%d,"total_tokens":%d,"prompt_tokens_details":{"cached_tokens":%d}}`,
		c.input+c.cached, c.output, c.input+c.cached+c.output, c.cached)
}

func responsesAnswer(c tokenCount) string {
	return fmt.Sprintf(`{"object":"response","error":null,"output":[{"type":"message","content":[{"type":"output_text","text":"Hi!"}]}],`+
		`"usage":{"input_tokens":%d,"input_tokens_details":{"cached_tokens":%d},"output_tokens":%d,"total_tokens":%d}}`,
		c.input+c.cached, c.cached, c.output, c.input+c.cached+c.output)
}

func anthropicUsage(c tokenCount) string {
	return fmt.Sprintf(`{"input_tokens":%d,"cache_creation_input_tokens":5,"cache_read_input_tokens":%d,"output_tokens":%d}`, c.input-5, c.cached, c.output)
}

func geminiAnswer(text, more string, c tokenCount) string {
	return fmt.Sprintf(`{"candidates":[{"content":{"parts":[{"text":%q}]}%s}],"usageMetadata":{"promptTokenCount":%d,`+
		`"cachedContentTokenCount":%d,"thoughtsTokenCount":1,"candidatesTokenCount":%d,"totalTokenCount":%d}}`,
		text, more, c.input+c.cached, c.cached, c.output-1, c.input+c.cached+c.output)
}

func ollamaAnswer(text string, c tokenCount) string {
	return fmt.Sprintf(`{"message":{"content":%q},"done":true,"prompt_eval_count":%d,"eval_count":%d}`, text, c.input, c.output)
}

var modelAPIs = map[string]modelAPI{
	"chat": {
		path: "/v1/chat/completions", keyHeader: "Authorization", streamType: "text/event-stream",
		errorEvent: sseEvent("", `{"error":{"message":"out of memory"}}`) + sseEvent("", "[DONE]"),
		plain: func(c tokenCount) string {
			return `{"choices":[{"message":{"content":"Hi!"}}],"usage":` + chatUsage(c) + `}`
		},
		stream: func(c tokenCount) []modelPiece {
			return []modelPiece{
				{text: sseEvent("", `{"choices":[{"delta":{"content":"Hi"},"finish_reason":null}],"usage":null}`)},
				{text: sseEvent("", `{"choices":[{"delta":{"content":"!"},"finish_reason":"stop"}],"usage":null}`)},
				{sseEvent("", `{"choices":[],"usage":%s}`, chatUsage(c)), &c},
				{text: sseEvent("", "[DONE]")},
			}
		},
	},
	"responses": {
		path: "/v1/responses", keyHeader: "Authorization", streamType: "text/event-stream",
		errorEvent: sseEvent("response.failed", `{"type":"response.failed","response":{"error":{"code":"server_error"},"usage":null}}`),
		plain:      responsesAnswer,
		stream: func(c tokenCount) []modelPiece {
			return []modelPiece{
				{text: sseEvent("response.created", `{"type":"response.created","response":{"usage":null}}`)},
				{text: sseEvent("response.output_text.delta", `{"type":"response.output_text.delta","delta":"Hi!"}`)},
				{sseEvent("response.completed", `{"type":"response.completed","response":%s}`, responsesAnswer(c)), &c},
			}
		},
	},
	"anthropic": {
		path: "/v1/messages", keyHeader: "X-Api-Key", streamType: "text/event-stream",
		errorEvent: sseEvent("error", `{"type":"error","error":{"type":"overloaded_error"}}`),
		plain: func(c tokenCount) string {
			return `{"content":[{"type":"text","text":"Hi!"}],"usage":` + anthropicUsage(c) + `}`
		},
		stream: func(c tokenCount) []modelPiece {
			start := tokenCount{c.input, c.cached, 1}
			return []modelPiece{
				{sseEvent("message_start", `{"type":"message_start","message":{"usage":%s}}`, anthropicUsage(start)), &start},
				{text: sseEvent("content_block_delta", `{"type":"content_block_delta","delta":{"type":"text_delta","text":"Hi!"}}`)},
				{sseEvent("message_delta", `{"type":"message_delta","delta":{"stop_reason":"end_turn"},"usage":{"output_tokens":%d}}`, c.output), &c},
				{text: sseEvent("message_stop", `{"type":"message_stop"}`)},
			}
		},
	},
	"gemini": {
		path: "/v1beta/models/m:generateContent", streamPath: "/v1beta/models/m:streamGenerateContent?alt=sse",
		keyHeader: "X-Goog-Api-Key", streamType: "text/event-stream",
		errorEvent: sseEvent("", `{"error":{"code":500,"status":"INTERNAL"}}`),
		plain:      func(c tokenCount) string { return geminiAnswer("Hi!", `,"finishReason":"STOP"`, c) },
		stream: func(c tokenCount) []modelPiece {
			half := tokenCount{c.input, c.cached, c.output / 2}
			return []modelPiece{
				{sseEvent("", "%s", geminiAnswer("Hi", "", half)), &half},
				{sseEvent("", "%s", geminiAnswer("!", `,"finishReason":"STOP"`, c)), &c},
			}
		},
	},
	"ollama": {
		path: "/api/chat", keyHeader: "Authorization", streamType: "application/x-ndjson",
		errorEvent: `{"error":"the model has crashed"}` + "\n",
		plain:      func(c tokenCount) string { return ollamaAnswer("Hi!", c) },
		stream: func(c tokenCount) []modelPiece {
			return []modelPiece{{text: `{"message":{"content":"Hi"},"done":false}` + "\n"}, {ollamaAnswer("!", c) + "\n", &c}}
		},
	},
}

// interruption is who ends a call early, and how.
type interruption string

const (
	undisturbed  interruption = "undisturbed"
	clientLeaves interruption = "the client leaves"
	serverDies   interruption = "the server dies"
	serverErrs   interruption = "the server reports an error"
	weirTimesOut interruption = "weir times out"
	weirStops    interruption = "weir stops"
)

// beforeHead is the stage before the response. Any other stage is the number of pieces that have been sent.
const beforeHead = -1

// modelCall is one call. Its exported fields go to testdata/models/app.js.
type modelCall struct {
	ID       int
	API      string
	Stream   bool
	URL, Key string

	customer int
	tokens   tokenCount
	by       interruption
	stage    int

	reached, resume chan struct{} // The server closes the first at the stage. If the client leaves, it waits for the second.
	aborted         chan struct{} // The server closes it if its connection ends at the stage.
}

func (c *modelCall) pieces() []modelPiece {
	api := modelAPIs[c.API]
	if c.Stream {
		return api.stream(c.tokens)
	}
	text := api.plain(c.tokens)
	return []modelPiece{{text: text[:len(text)-1]}, {"}", &c.tokens}}
}

// ledgerServer answers the calls that it knows, and notes what each customer owes.
type ledgerServer struct {
	calls []*modelCall

	mu     sync.Mutex
	owed   map[int]tokenCount
	leaked []string // keys that the gateway has passed on
}

func (s *ledgerServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	id, _ := strconv.Atoi(r.Header.Get("X-Call"))
	c := s.calls[id]
	var reported tokenCount
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.owed[c.customer] = s.owed[c.customer].plus(reported)
		if key := r.Header.Get(modelAPIs[c.API].keyHeader); key != "" {
			s.leaked = append(s.leaked, key)
		}
	}()

	if !c.goesOn(beforeHead, w, r) {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if c.Stream {
		w.Header().Set("Content-Type", modelAPIs[c.API].streamType)
	}
	for i, piece := range c.pieces() {
		w.(http.Flusher).Flush()
		if !c.goesOn(i, w, r) {
			return
		}
		io.WriteString(w, piece.text)
		if piece.reports != nil {
			reported = *piece.reports
		}
	}
}

// goesOn plays the call's interruption if this is its stage, and reports whether the response continues.
func (c *modelCall) goesOn(stage int, w http.ResponseWriter, r *http.Request) bool {
	if stage != c.stage || c.by == undisturbed {
		return true
	}
	close(c.reached)
	switch {
	case c.by == serverErrs && stage == beforeHead:
		http.Error(w, `{"error":{"message":"broken"}}`, http.StatusBadRequest)
		return false
	case c.by == serverErrs && c.Stream:
		io.WriteString(w, modelAPIs[c.API].errorEvent)
		return false
	case c.by == serverErrs, c.by == serverDies:
		panic(http.ErrAbortHandler)
	}
	select {
	case <-c.resume:
		return true
	case <-r.Context().Done():
		close(c.aborted)
		return false
	}
}
