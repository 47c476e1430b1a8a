package pool

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

func TestFailedCallNamesTheProtocol(t *testing.T) {
	const call = "Content-Type: application/grpc"
	reset := Result{Fault: FaultReset, Error: "EOF"}
	for name, c := range map[string]struct {
		pool, field string
		result      Result
		want        string // in the error; empty for no advice
	}{
		"reset":              {pool: "protocol: http1", field: call, result: reset, want: "`protocol: h2c` on the pool (EOF)"},
		"auto without TLS":   {pool: "protocol: auto", field: call, result: Result{Fault: FaultProtocol}, want: "`protocol: h2c`"},
		"status 505":         {pool: "protocol: http1", field: call, result: Result{Status: 505}, want: "`protocol: h2c`"},
		"TLS":                {pool: "tls: {enabled: true}", field: call, result: Result{Fault: FaultHandshake}, want: "`protocol: h2`"},
		"pool has HTTP/2":    {pool: "protocol: h2c", field: call, result: reset},
		"endpoint is down":   {pool: "protocol: http1", field: call, result: Result{Fault: FaultConnect}},
		"no such service":    {pool: "protocol: http1", field: call, result: Result{Status: 404}},
		"gRPC-Web on HTTP/1": {pool: "protocol: http1", field: call + "-web", result: reset},
	} {
		r := newRig(t, poolYAML("    "+c.pool+"\n", "127.0.0.1:1"))
		var log bytes.Buffer
		r.pool.log = slog.New(slog.NewTextHandler(&log, nil))
		for range 2 {
			v := r.visit(c.field)
			v.Request.HTTP2 = true
			got := c.result
			v.adviseProtocol(&got)
			if !strings.Contains(got.Error, c.want) || (c.want == "" && got.Error != c.result.Error) {
				t.Errorf("%s: the error is %q, want the advice %q", name, got.Error, c.want)
			}
		}
		if got, want := strings.Count(log.String(), "\n"), min(1, len(c.want)); got != want {
			t.Errorf("%s: two calls logged %d lines, want %d", name, got, want)
		}
	}
}
