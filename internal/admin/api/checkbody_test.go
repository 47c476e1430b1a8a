package api

import "testing"

// FuzzChecks: whatever is sent, the answer is checks within bounds or a problem.
func FuzzChecks(f *testing.F) {
	for _, s := range []string{`{"key":"a","tokens":1,"metadata":{"a":1}}`, `{"checks":[{"key":"a"}]}`, `{"checks":null}`, `null`, `{"checks":[{"metadata":{"a":tru}}]}`} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		checks, many, p := parseChecks(body)
		if p != nil {
			if ProblemOf(p).Status != 400 && ProblemOf(p).Status != 422 || checks != nil && ProblemOf(p).Status == 400 {
				t.Errorf("%+v with %d checks", p, len(checks))
			}
			return
		}
		if len(checks) > maxChecks || !many && len(checks) != 1 {
			t.Errorf("%d checks, many %v", len(checks), many)
		}
		for _, c := range checks {
			if c.Key == "" || len(c.Key) > maxKey || c.Tokens != nil && (*c.Tokens < 0 || *c.Tokens > maxTokens) {
				t.Errorf("%+v", c)
			}
		}
	})
}
