package memory

import (
	"log/slog"
	"strings"
	"testing"

	"weir/config"
)

func TestWarnsWhenARouteBeginsToUseABudget(t *testing.T) {
	var log strings.Builder
	l := &Limit{log: slog.New(slog.NewTextHandler(&log, nil)), bytes: 1 << 30}
	for _, cached := range []string{"false", "true"} {
		conf, err := config.Source{Text: []byte(`
listeners: [{name: web, address: ":8000"}]
cache: {max_size: 2GiB}
pools: [{name: api, demo: {}}]
routes: [{name: all, pool: api, cache: {enabled: ` + cached + `}}]`)}.Load()
		if err != nil {
			t.Fatal(err)
		}
		change, err := l.Prepare(conf)
		if err != nil {
			t.Fatal(err)
		}
		change.Commit()
		if warned := strings.Contains(log.String(), "budgets add up"); warned != (cached == "true") {
			t.Errorf("with a cached route: %s; the log has %q", cached, log.String())
		}
	}
}
