package lint

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestWarningOfThrottledUploads(t *testing.T) {
	const small, slow = "connections: {max: 4}", "upload: 64KiB"
	for _, c := range []struct {
		pool, route, rule string
		warns             bool
	}{
		{small, "", slow, true},
		{small, "", "total_upload: 1MiB", true},
		{small, "", "download: 1MiB, overrides: [{when: \"ip == '192.0.2.1'\", upload: 64KiB}]", true},
		{small + ", buffer_requests: true", "buffer_requests: false", slow, true},
		{small + ", buffer_requests: true", "", slow, false},
		{small, "buffer_requests: true", slow, false},
		{small, "match: {methods: [GET]}", slow, false},
		{small, "body: 16KiB", slow, false},
		{small, "", "upload: 50MiB", false},
		{small, "", "download: 64KiB", false},
		{small, "", slow + ", routes: [other]", false},
		{"connections: {max: 500}", "", slow, false},
		{"", "", slow, false},
	} {
		got := warned(t, fmt.Sprintf(`listeners: [{name: web, address: ":8000"}]
pools: [{name: api, endpoints: [{address: "10.0.0.1:80"}], %s}]
routes: [{name: other, match: {path: /other}, respond: {body: ok}}, {name: all, pool: api, %s}]
shaping: [{name: files, by: ip, %s}]`, c.pool, c.route, c.rule), time.Now())
		if strings.Contains(got, "buffer_requests: true") != c.warns {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
