package cost

import (
	"errors"
	"strings"
	"testing"

	"weir/gateway/request/modelapi"
	"weir/internal/match/expr"
	"weir/internal/match/jsonpick"
)

// fields are header fields by their lower-case names.
type fields map[string]string

func (f fields) Lookup(name string) ([]byte, bool) {
	v, ok := f[name]
	return []byte(v), ok
}

var (
	asJSON   = fields{"content-type": "application/json"}
	asEvents = fields{"content-type": "text/event-stream"}
)

func compile(t *testing.T, text string) Expression {
	t.Helper()
	env, err := expr.NewEnv(nil)
	if err != nil {
		t.Fatal(err)
	}
	program, err := env.CompileSettle(text)
	if err != nil {
		t.Fatal(err)
	}
	return Expression{Text: text, Program: program}
}

// expectCost evaluates e for a request that was charged 3 units.
func expectCost(t *testing.T, r *Response, e Expression, want int64, wantErr error) {
	t.Helper()
	got, err := r.Cost(e, nil, 3)
	if body, ok := errors.AsType[bodyError](err); ok {
		err = body.error
	}
	if got != want || !errors.Is(err, wantErr) {
		t.Errorf("got %d, %v, want %d, %v", got, err, want, wantErr)
	}
}

func TestCostFromJSON(t *testing.T) {
	e := compile(t, "response.json.n")
	f := func(head fields, body string, whole bool, want int64, wantErr error) {
		t.Helper()
		var r Response
		r.Begin(200, head)
		r.Expect(e)
		r.Keep([]byte(body), new(Memory))
		r.End(int64(len(body)), whole)
		expectCost(t, &r, e, want, wantErr)
	}
	f(asJSON, `{"n": 1}`, true, 1, nil)
	f(asJSON, `{"n": 9}`, false, 0, jsonpick.ErrCut)
	f(asEvents, "data: {\"n\": 9}\n\n", false, 9, nil)
	f(asEvents, "data: {\"n\": 1}\n\n", false, 0, jsonpick.ErrCut) // it would lower the cost
	f(fields{"content-type": "text/plain"}, `{"n": 1}`, true, 0, errNotJSON)
	f(fields{"content-type": "application/json", "content-encoding": "gzip"}, "", true, 0, errCompressed)

	var own Response
	own.BeginOwn(502, asJSON)
	expectCost(t, &own, e, 0, errOwnReply)
}

func TestCostFromTrailers(t *testing.T) {
	e := compile(t, `response.trailers["x-used"]`)
	var r Response
	r.Begin(200, nil)
	r.Expect(e)
	if !r.WantsTrailers() || r.Keeping() {
		t.Errorf("it wants trailers: %t, and the body: %t", r.WantsTrailers(), r.Keeping())
	}
	expectCost(t, &r, e, 0, jsonpick.ErrCut)
	r.SetTrailers(fields{"x-used": "1"})
	r.End(0, true)
	expectCost(t, &r, e, 1, nil)

	r.Begin(200, fields{"grpc-status": "5", "x-used": "2"}) // Trailers-Only
	expectCost(t, &r, e, 2, nil)
}

func TestMemory(t *testing.T) {
	e := compile(t, "size(response.json.n)")
	large := `{"n": [1,` + strings.Repeat(" ", 100<<10) + `2]}`
	f := func(taken int64, body string, want int64, wantErr error) {
		t.Helper()
		var all Memory
		all.Store(taken)
		var r Response
		r.Begin(200, asJSON)
		r.Expect(e)
		r.Keep([]byte(body), &all)
		r.End(0, true)
		expectCost(t, &r, e, want, wantErr)
		r.DropBody(&all)
		if all.Load() != taken {
			t.Errorf("%d bytes were not given back", all.Load()-taken)
		}
	}
	f(0, large, 2, nil)
	f(MaxKept, large, 0, errNoMemory)
	f(MaxKept, `{"n": [1]}`, 1, nil)
}

func TestIncompleteResponses(t *testing.T) {
	e := compile(t, "response.json.n")
	f := func(ending Ending, head fields, body string, whole bool, want int64) {
		t.Helper()
		r := Response{Ending: ending}
		r.Begin(200, head)
		r.Expect(e)
		r.Keep([]byte(body), new(Memory))
		r.End(0, whole)
		expectCost(t, &r, e, want, nil)
	}
	for _, ending := range []Ending{BrokenOff, AccessEnded} {
		f(ending, asEvents, "data: {\"n\": 1}\n\ndata: {\"n\": 2", false, 1)
		f(ending, asEvents, "data: {}\n\n", false, 0)
		f(ending, asEvents, "", false, 0)
		f(ending, asJSON, `{"n": 9`, false, 0)
	}

	// The server has ended these properly, but without its answer.
	f(ClientLeft, asEvents, "data: {}\n\ndata: {\"error\": \"broken\"}\n\n", true, 0)
	f(ClientLeft, asEvents, "", true, 0)

	own := Response{Ending: BrokenOff}
	own.BeginOwn(504, asJSON)
	own.End(0, true)
	expectCost(t, &own, e, 0, nil)
}

func TestTokensOfAResponse(t *testing.T) {
	e := compile(t, "response.tokens.total")
	call := modelapi.Named([]string{"openai"}).Find("POST", []byte("/v1/chat/completions"))
	f := func(ending Ending, status int, head fields, body string, whole bool, want int64, wantErr error) {
		t.Helper()
		r := Response{ModelCall: call, Estimate: modelapi.Estimate{LeastInput: 20}, Ending: ending}
		r.Begin(status, head)
		r.Expect(e)
		r.Keep([]byte(body), new(Memory))
		r.End(0, whole)
		expectCost(t, &r, e, want, wantErr)
	}
	const word = `data: {"choices": [{"delta": {"content": "Hi"}}]}` + "\n\n"
	f(ClientLeft, 200, asJSON, `{"usage": {"total_tokens": 1}}`, true, 1, nil)
	f(ClientLeft, 200, asJSON, `{}`, true, 0, errNoUsage)
	f(ClientLeft, 200, fields{"content-type": "text/html"}, "", true, 0, errNotJSON)
	f(ClientLeft, 500, fields{"content-type": "text/html"}, "", true, 0, nil)
	f(ClientLeft, 400, asJSON, `{`, false, 0, nil)
	f(ClientLeft, 200, asEvents, word, true, 0, nil)
	f(ClientLeft, 200, asEvents, word+`data: {"choices": [{"finish_reason": "stop"}]}`+"\n\n", true, 21, nil)
	f(ClientLeft, 200, asEvents, "data: plain text\n\n", true, 0, jsonpick.ErrNoEvents)
	f(ClientLeft, 200, asEvents, word, false, 21, nil)
	f(AccessEnded, 200, asEvents, word, false, 21, nil)
	f(BrokenOff, 200, asEvents, word, false, 0, nil)
}
