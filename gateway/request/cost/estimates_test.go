package cost

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestFailuresEnd(t *testing.T) {
	const start = mono.Time(time.Hour)
	p := Policy{Name: "p", Expression: "response.json.n", Settled: 4}
	f := func(later time.Duration, want int64, active ...Policy) {
		t.Helper()
		var e Estimates
		e.Note(Policy{Name: "p", Expression: "an earlier one"}, 200, errNotJSON, start)
		e.Note(p, 200, errNotJSON, start)
		e.Note(p, 200, errNotJSON, start)
		var got int64
		for _, failing := range e.Failing(active, start.Add(later)) {
			got += failing.Requests
		}
		if got != want {
			t.Errorf("after %v: %d requests, want %d", later, got, want)
		}
	}
	succeeded, edited := p, p
	succeeded.Settled++
	edited.Expression = "response.json.m"

	f(failingIfIdle-1, 2, p)
	f(failingIfIdle, 0, p)
	f(failingIfMended-1, 2, succeeded)
	f(failingIfMended, 0, succeeded)
	f(0, 0, edited)
	f(0, 0)
}

func TestCauseQuotesOnlyTheExpression(t *testing.T) {
	p := Policy{Name: "p", Expression: "response.json.usage"}
	for want, err := range map[string]error{
		"the response is compressed":           bodyError{errCompressed},
		"usage is missing":                     errors.New("no such key: usage"),
		"the expression did not return a cost": errors.New("no such key: s3cret"),
	} {
		var e Estimates
		e.Note(p, 201, err, 0)
		if got := e.Failing([]Policy{p}, 0)[0].Cause; got != fmt.Sprintf("%s (status 201)", want) {
			t.Errorf("got %q, want %q with the status", got, want)
		}
	}
}
