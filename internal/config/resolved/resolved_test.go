package resolved

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"

	"weir/internal/config"
)

func load(t *testing.T, text string, args ...string) *config.Config {
	t.Helper()
	flags := new(pflag.FlagSet)
	config.AddFlags(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	text = "listeners: [{name: web, address: ':8000'}]\npools: [{name: api, demo: {}}]\n" + text
	conf, err := config.Source{Name: "config.yaml", Text: []byte(text), Flags: flags}.Load()
	if err != nil {
		t.Fatal(err)
	}
	return conf
}

func TestAutoFromEverySource(t *testing.T) {
	f := func(got *config.Config, text string) {
		t.Helper()
		if want := load(t, text); got.Hash() != want.Hash() || !maps.Equal(AutoKeys(got), AutoKeys(want)) {
			t.Errorf("got the hash %s and %v, want %s and %v", got.Hash(), AutoKeys(got), want.Hash(), AutoKeys(want))
		}
	}
	const wait = "backpressure: {queue: {max_wait: 2s}}"
	f(load(t, "", "--backpressure.queue.max_wait=auto"), "")
	f(load(t, wait, "--backpressure.queue.max_wait=auto"), "backpressure: {}")
	f(load(t, "backpressure: {circuit_breaker: auto}", "--backpressure.circuit_breaker.timeout=1s"),
		"backpressure: {circuit_breaker: {timeout: 1s}}")
	f(load(t, "cache: {max_size: '${SIZE:-auto}'}"), "")

	const route = "routes: [{name: a, pool: api}]"
	f(load(t, "route_settings: {s: {timeout: 1s}}\nroutes: [{name: a, pool: api, use: s, timeout: auto}]"), route)
	file := filepath.Join(t.TempDir(), "routes.yaml")
	if err := os.WriteFile(file, []byte("routes: [{name: a, pool: api, hold: &a auto, <<: {timeout: *a}}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	f(load(t, "include: ['"+file+"']"), route)

	for _, body := range []string{`{"queue": {"max_wait": "auto"}}`, `{"queue": null}`} {
		conf, err := load(t, wait).WithBackpressure([]byte(body))
		if err != nil {
			t.Fatal(err)
		}
		f(conf, "backpressure: {}")
	}

	t.Setenv("WEIR_BACKPRESSURE_QUEUE_MAX_WAIT", "auto")
	with, without := load(t, wait), load(t, "")
	t.Setenv("WEIR_BACKPRESSURE_QUEUE_MAX_WAIT", "")
	f(with, "backpressure: {}")
	f(without, "")
}
