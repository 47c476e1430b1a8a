package report

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/usage"
)

// slowStore answers after a second. Tenant Tn has n requests on each of two routes, and the tenant HUGE has too many rows.
func slowStore(g *gateway) {
	g.local.Query = func(_ context.Context, q usage.Query) (sums []usage.Sum, _ error) {
		g.queries.Add(1)
		tenants := q.Among["tenant"]
		if tenants == nil {
			tenants = []string{q.Where["tenant"]}
		}
		if slices.Contains(tenants, "HUGE") {
			return make([]usage.Sum, MaxRows+1), nil
		}
		time.Sleep(time.Second)
		if q.Among != nil {
			tenants = append(slices.Clone(tenants), "T999") // as a store that ignores Among
		}
		for _, tenant := range tenants {
			var n int64
			_, _ = fmt.Sscanf(tenant, "T%d", &n)
			payer := usage.Payer("tenant=" + tenant).Only(q.By)
			for _, route := range []string{"b", "a"} {
				sums = append(sums, usage.Sum{Key: usage.Key{Payer: payer, Route: route}, Counts: usage.Counts{Requests: n}})
			}
		}
		return sums, nil
	}
}

func TestCallersShareQueries(t *testing.T) {
	for _, c := range []struct {
		tenants, queries int64
		huge             bool
	}{{tenants: 500, queries: 3}, {tenants: 20, queries: 12, huge: true}} {
		synctest.Test(t, func(t *testing.T) {
			g := cluster{}.start("a", "", "")
			slowStore(g)
			callers := NewCallers(g.Reader)
			ask := func(tenant string) (*Report, error) {
				return callers.Report(t.Context(), map[string]string{"tenant": tenant}, url.Values{"by": {"route"}})
			}
			var all sync.WaitGroup
			for i := range c.tenants {
				all.Go(func() {
					r, err := ask(fmt.Sprint("t", i))
					want := fmt.Sprintf("[route] [[a %d 0 0 0 0 0 0] [b %[1]d 0 0 0 0 0 0]]", i)
					if err != nil || fmt.Sprint(r.By, r.Table()[1:]) != want {
						t.Errorf("t%d: %+v, %v", i, r, err)
					}
				})
				synctest.Wait()
			}
			if c.huge {
				if _, err := ask("huge"); !errors.As(err, new(Invalid)) {
					t.Errorf("too many rows: %v", err)
				}
			}
			all.Wait()
			if got := g.queries.Load(); got > c.queries {
				t.Errorf("%+v: %d queries", c, got)
			}
		})
	}
}
