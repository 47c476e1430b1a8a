package lint

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/config"
)

func TestWarningsOfPressure(t *testing.T) {
	const (
		base    = "listeners: [{name: web, address: ':8000'}]\nroutes: [{name: all, pool: api}]\nnode: {name: gw}\n"
		cluster = "cluster: {enabled: true, bind: '10.0.0.1:7946', key: 'MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY='}\n"
		remote  = "pools: [{name: api, endpoints: [{address: '10.0.0.9:80'}]}]\n"
		sidecar = "pools: [{name: api, endpoints: [{address: '127.0.0.1:80'}]}]\n"
		scoped  = "pools: [{name: api, endpoints: [{address: '127.0.0.1:80'}], connections: {scope: local}}]\n"
	)
	for text, want := range map[string]string{
		cluster + remote + "backpressure: {concurrency: {algorithm: gradient}}":                  "",
		cluster + remote + "backpressure: {concurrency: {algorithm: gradient, scope: local}}":    "",
		cluster + remote + "backpressure: {concurrency: {algorithm: gradient, scope: cluster}}":  "",
		cluster + remote + "backpressure: {concurrency: {algorithm: fixed}}":                     "",
		cluster + scoped + "backpressure: {concurrency: {algorithm: gradient}}":                  "",
		cluster + scoped + "backpressure: {concurrency: {scope: cluster}}":                       "",
		cluster + sidecar + "backpressure: {concurrency: {scope: cluster}}":                      "the pool api is on loopback",
		"cluster: {enabled: true}\n" + sidecar + "backpressure: {concurrency: {scope: cluster}}": "",
		remote + "backpressure: {concurrency: {algorithm: gradient}}":                            "",
		remote + "backpressure: {concurrency: {scope: cluster}}":                                 "clustering is not enabled",
		remote + "shaping: [{name: files, download: 1MiB, scope: cluster}]":                      "clustering is not enabled",
		remote + "backpressure: {queue: {share: time}}":                                          "there is nothing to share",
		remote + "backpressure: {queue: {share: time, by: ip}}":                                  "",
	} {
		got := warned(t, base+text, time.Now())
		if !strings.Contains(got, want) || (want == "") != (got == "") {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestSharesPermits(t *testing.T) {
	for _, c := range []struct {
		clustered     bool
		section, pool string
		want          bool
	}{
		{clustered: true},
		{clustered: true, section: "cluster", want: true},
		{clustered: true, section: "cluster", pool: "local"},
		{clustered: true, section: "local", pool: "cluster", want: true},
		{clustered: true, pool: "cluster", want: true},
		{section: "cluster", pool: "cluster"},
	} {
		var conf config.Config
		conf.Cluster.Enabled = c.clustered
		if c.section != "" {
			conf.Backpressure = &config.Backpressure{Concurrency: config.Concurrency{Scope: c.section}}
		}
		if got := conf.SharesPermits(&config.Pool{Connections: config.Connections{Scope: c.pool}}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestStoredKeysKeepTheSharing(t *testing.T) {
	c := mustParse(t, "backpressure: {concurrency: {scope: cluster}, queue: {by: ip, share: time}, signals: {endpoints: 50%}}")
	for text, want := range map[string]string{
		`{"concurrency": {"algorithm": "aimd"}, "queue": {"by": "path"}, "signals": {"cpu": "off"}}`: "cluster time 0.5",
		`{"concurrency": {"scope": "local"}, "queue": {"share": "requests"}}`:                        "local requests 0.5",
		`{"concurrency": null, "queue": null, "signals": null}`:                                      " requests 0",
	} {
		out, err := c.WithBackpressure([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		b := out.Backpressure
		if got := fmt.Sprint(b.Concurrency.Scope, " ", b.Queue.Share, " ", float64(b.Signals.Endpoints)); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestUnscopedLimitsNeedNoWarning(t *testing.T) {
	warnsNot(t, networkCluster+unscopedLimits)
	warnsNot(t, networkCluster+unscopedLimits+"default_scope: local")
	warnsNot(t, networkCluster+unscopedLimits+"backpressure: {concurrency: {algorithm: gradient}}")
}

func TestPriorityFromAGatewayNeedsTrust(t *testing.T) {
	for rest, want := range map[string]bool{"": true, "trusted_proxies: [10.0.0.0/24]": false} {
		warnings := Warnings(parsePriorities(t, "", rest), time.Now()).Error()
		if strings.Contains(warnings, "Weir-Priority is accepted only") != want {
			t.Errorf("with %q, the warnings are: %s", rest, warnings)
		}
	}
}
