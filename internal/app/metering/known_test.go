package metering

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/config"
	"weir/internal/remote/postgres"
	"weir/internal/usage"
)

func TestNamedValues(t *testing.T) {
	conf := &config.Config{
		Usage:      config.Usage{By: []string{"tenant"}},
		Dimensions: []config.Dimension{{Name: "tenant", Default: "guest"}, {Name: "plan", Default: "free"}},
		Prices: []config.Price{{
			When:      `tenant in ["a", 'b\"\u00e9'] // not "c"`,
			Overrides: []config.PriceOverride{{When: `r"d\e" == tenant`}},
		}},
		Policies: []config.Policy{{
			When:      `plan == "tenant"`,
			Cost:      `{"f": 5}[tenant]`,
			Overrides: []config.Override{{When: `tenant != "" && tenant == "g"`}},
		}},
	}
	if got := fmt.Sprint(namedValues(conf)); got != `map[tenant:[guest a b"é d\e f g]]` {
		t.Error(got)
	}
}

// A store that is away at the start is tried again, and a month's payers are known as soon as the next begins.
func TestEarlierPayersFollowTheMonth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // begins on the first of January
		time.Sleep(31*24*time.Hour - time.Minute)
		back := time.Now().Add(10 * time.Second)
		e := &earlierPayers{meter: usage.NewMeter(), zone: time.UTC, log: slog.New(slog.DiscardHandler), tried: make(chan struct{})}
		e.most.Store(10)
		e.read = func(_ context.Context, _, to time.Time, _ int) (map[uint64]int64, error) {
			if time.Now().Before(back) {
				return nil, errors.New("away")
			}
			return map[uint64]int64{usage.Payer("tenant=" + to.AddDate(0, 0, -1).Month().String()).Digest(): 1}, nil
		}
		go e.run(t.Context())
		scheme := usage.NewScheme([]string{"tenant"}, nil, "")
		expect := func(tenant string, placed bool) {
			t.Helper()
			payer := usage.Payer("tenant=" + tenant)
			id := usage.ID{Payer: usage.PayerID{Lo: payer.Digest()}}
			if got := e.meter.BeginWithPlan(id, &usage.Counts{Requests: 1}, scheme, func() usage.Payer { return payer }, usage.Plan{}, "", nil); (got == id.Payer) != placed {
				t.Errorf("%v: %s has a place: %v", time.Now(), tenant, !placed)
			}
		}
		e.await(t.Context())
		expect("December", false)
		time.Sleep(50 * time.Second)
		expect("December", true)
		expect("January", false)
		time.Sleep(12 * time.Second)
		expect("January", true)
	})
}

func TestStoredTables(t *testing.T) {
	for _, c := range []struct {
		dir, target string
		want        postgres.Place
	}{
		{"testdata/v1", "ab", postgres.Place{ID: "new", Schema: "public"}},
		{"testdata/v1", "another", postgres.Place{ID: "new", Schema: "public", Former: true}},
		{"testdata/c28d375", "ab", postgres.Place{ID: "old"}},
	} {
		k := &tableKeeper{dir: c.dir, target: c.target}
		if got := k.load(); len(got) != 1 || got[0] != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
