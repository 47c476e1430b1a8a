package expr

import (
	"strings"
	"testing"

	"weir/internal/match/jsonpick"
)

// picked returns a response with what s names of the body.
func picked(t *testing.T, s *Settle, body string) *response {
	p := jsonpick.New(s.Paths(), jsonpick.Document)
	p.Write([]byte(body))
	result, err := p.End(true)
	r := newResponse(t, false)
	r.json, r.err = result.Value, err
	return r
}

// An expression gives the same for the picked values as for the whole document. Only some need a large member beside them.
func TestPickedJSON(t *testing.T) {
	large := `{"data": "` + strings.Repeat("x", jsonpick.MaxKept) + `", ` + testBody[1:]
	f := func(src string, needsAll bool) {
		t.Helper()
		s := compileSettle(t, strings.ReplaceAll(src, "$", "response.json"))
		want, wantErr := s.Cost(newRequest(), newResponse(t, false))
		if got, err := s.Cost(newRequest(), picked(t, s, testBody)); got != want || (err == nil) != (wantErr == nil) {
			t.Errorf("%s = %d, %v, want %d, %v", src, got, err, want, wantErr)
		}
		if err := picked(t, s, large).err; (err != nil) != needsAll {
			t.Errorf("%s of a large body: %v", src, err)
		}
	}
	for _, src := range []string{
		`$.usage.total_tokens`, `.$["usage"]["price"]`, `$.?usage[?"many"].orValue(1)`, `$.?a.or($.?usage.whole).orValue(1)`,
		`$.calls[1].n`, `$.calls[2].n`, `$.calls[5000].n`, `$.calls[-1].n`, `$.calls[size($.calls) - 1].n`, `$.calls[?3].n.orValue(8)`,
		`$.calls.filter(c, c.tool == "b")[0].n`, `size($.usage) + $.usage.whole`, `$.usage.list[$.calls[0].n]`, `{"big": 4}[$.model]`,
		`has($.data) ? 1 : 2`, `has($.usage.none) ? 1 : 2`, `has($.model.x) ? 1 : 2`, `has($.nope.x) ? 1 : 2`, `$.model.x`,
		`$.?data.hasValue() ? 1 : 2`, `$.usage.none == null ? 1 : 2`, `"usage" in $ ? 1 : 2`, `"a" in $.usage.list ? 1 : 2`,
		`2 in $.usage.list ? 1 : 2`, `$.model in ["big"] ? 1 : 2`, `$.?usage.orValue({"whole": 1}).whole`,
	} {
		f(src, false)
	}
	for _, src := range []string{`size($)`, `$[request.method]`, `[$][0].usage.whole`, `(true ? $ : $.usage).usage.whole`, `size($.data)`} {
		f(src, true)
	}

	s := compileSettle(t, `response.json.usage.?none.orValue(6)`)
	if got, err := s.Cost(newRequest(), picked(t, s, testBody)); got != 6 {
		t.Errorf("orValue of null = %d, %v", got, err)
	}
}
