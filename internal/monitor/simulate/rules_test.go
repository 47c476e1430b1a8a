package simulate

import (
	"strings"
	"testing"
)

func TestReplayOfLoginRules(t *testing.T) {
	const variables = "$remote_addr $status $remote_user"
	for _, c := range []struct {
		name, policy, rows string
		refused            int
	}{
		{
			name:    "a penalty outlasts the window, and doubles",
			policy:  "dimensions: [ip], limit: 1, window: 1s, penalty: {for: 10s, max: 1m}",
			rows:    "0 10.0.0.1 200 a; 0 10.0.0.1 200 a; 9 10.0.0.1 200 a; 10 10.0.0.1 200 a; 10 10.0.0.1 200 a; 29 10.0.0.1 200 a; 30 10.0.0.1 200 a",
			refused: 4,
		},
		{
			name:    "a success resets the key",
			policy:  "dimensions: [ip], limit: 2, window: 1h, reset_when: 'response.status == 302'",
			rows:    "0 10.0.0.1 401 a; 1 10.0.0.1 302 a; 2 10.0.0.1 401 a; 3 10.0.0.1 401 a; 4 10.0.0.1 401 a",
			refused: 1,
		},
		{
			name:    "a counted value passes until its window ends",
			policy:  "dimensions: [ip], distinct: user, limit: 2, window: 1m",
			rows:    "0 10.0.0.1 200 a; 1 10.0.0.1 200 a; 2 10.0.0.1 200 b; 3 10.0.0.1 200 c; 4 10.0.0.1 200 a; 5 10.0.0.2 200 c; 70 10.0.0.1 200 c",
			refused: 1,
		},
	} {
		if got := run(nginx(variables, c.rows, "{name: p, "+c.policy+"}")).Policies[0].Refused; got != c.refused {
			t.Errorf("%s: %d requests are refused, want %d", c.name, got, c.refused)
		}
	}
}

func TestReplayOfOverlappingRequests(t *testing.T) {
	for _, c := range []struct{ policy, paths string }{
		{"", "/a /a /a /a"},
		{", cost: 0, settle: 'response.status == 404 ? 1 : 0'", "/a /b /c /d"},
	} {
		var rows []string
		for path := range strings.FieldsSeq(c.paths) {
			rows = append(rows, "5 10.0.0.1 200 3.000 "+path)
		}
		policy := "{name: p, dimensions: [ip], distinct: path, limit: 2, window: 1m" + c.policy + "}"
		in := nginx("$remote_addr $status $request_time $uri", strings.Join(rows, "; "), policy)
		if got := run(in).Policies[0].Refused; got != 0 {
			t.Errorf("%s: %d requests are refused", policy, got)
		}
	}
}
