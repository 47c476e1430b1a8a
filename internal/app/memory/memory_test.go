package memory

import (
	"log/slog"
	"strings"
	"testing"

	"weir/internal/config"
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

type fakeMachine struct{ limit, total int64 }

func (m fakeMachine) MemoryLimit() (int64, bool) { return m.limit, m.limit > 0 }
func (m fakeMachine) TotalMemory() int64         { return m.total }

func TestBudgetsFollowASmallMachine(t *testing.T) {
	const gib = 1 << 30
	for m, want := range map[fakeMachine]int64{
		{total: gib}:                     gib,
		{total: 8 * gib}:                 0,
		{limit: gib, total: 8 * gib}:     gib,
		{limit: 4 * gib, total: 2 * gib}: 2 * gib,
		{limit: gib}:                     gib,
		{}:                               0,
	} {
		if got, limited := available(m); limited != (want > 0) || (limited && got != want) {
			t.Errorf("%+v: got %d and %v, want %d", m, got, limited, want)
		}
	}
}
