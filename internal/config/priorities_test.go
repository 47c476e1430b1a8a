package config

import (
	"testing"
	"time"
)

func parsePriorities(t *testing.T, connections, rest string) *Config {
	t.Helper()
	c, err := Parse("weir.yaml", []byte(`listeners: [{name: web, address: ":8000"}]
pools: [{name: api, endpoints: [{address: "127.0.0.1:1"}], connections: {`+connections+`}}]
routes: [{name: all, pool: api, priority: {from: "header:Weir-Priority"}}]
`+rest), nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestCriticalWait(t *testing.T) {
	for _, tt := range []struct {
		connections, rest string
		want              time.Duration
	}{
		{want: 30 * time.Second},
		{rest: "backpressure: {queue: {max_length: 10}}", want: 30 * time.Second},
		{rest: "backpressure: {queue: {max_wait: 500ms}}"},
		{connections: "queue_timeout: 500ms"},
		{connections: "queue: 0"},
	} {
		c := parsePriorities(t, tt.connections, tt.rest)
		if got := c.CriticalWait(&c.Pools[0]); got != tt.want {
			t.Errorf("%s%s: got %v, want %v", tt.connections, tt.rest, got, tt.want)
		}
	}
	c, err := parsePriorities(t, "", "").WithBackpressure([]byte(`{"queue": {"max_wait": "1s"}}`))
	if err != nil || c.CriticalWait(&c.Pools[0]) != 0 {
		t.Errorf("a max_wait from the API does not hold for critical requests: %v", err)
	}
}
