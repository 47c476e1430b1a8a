package report

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/usage"
)

func TestScanCountsEachStoreOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := cluster{}
		a := all.start("a", "", "")
		paged := all.start("paged", "", "")
		all.start("plain", "", "")
		broken := all.start("broken", "", "")

		want := map[usage.Key]int64{{}: 2}
		paged.scans.pageSize = 100
		paged.scans.local.Scan = func(_ context.Context, _ usage.Query, visit func(usage.Sum)) error {
			for i := range 20_000 {
				key := usage.Key{Payer: usage.Payer(fmt.Sprint("tenant=", i%7)), Route: fmt.Sprint("r", i%11)}
				want[key] += int64(i)
				visit(usage.Sum{Key: key, Counts: usage.Counts{Requests: int64(i)}})
			}
			return nil
		}
		broken.scans.local.Scan = func(_ context.Context, _ usage.Query, visit func(usage.Sum)) error {
			visit(usage.Sum{Counts: usage.Counts{Requests: 1000}})
			return errors.New("half-way")
		}

		q, _ := schema.Parse(nil, time.Now())
		v, err := a.Survey(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got := map[usage.Key]int64{}
		if err := v.Scan(t.Context(), q, func(s usage.Sum) { got[s.Key] += s.Requests }); err != nil || !maps.Equal(got, want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
		if c := v.Coverage(q.From, q.To); c.Complete || fmt.Sprint(c.Unreached) != "[broken]" {
			t.Errorf("%+v", c)
		}

		ctx, cancel := context.WithCancel(t.Context())
		if err := v.Scan(ctx, q, func(usage.Sum) { cancel() }); !errors.Is(err, context.Canceled) {
			t.Errorf("a cancelled scan gave %v", err)
		}
		cancel()
	})
}

func TestCutSumsAreRefused(t *testing.T) {
	p := newPacker()
	start := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	want := usage.Sum{Key: usage.Key{Payer: "a=b", Route: "r", Policy: "p"}, Start: start, Counts: usage.Counts{Units: 1 << 62, Time: 7}}
	p.add(want)
	packed := p.finish()
	for n := range len(packed) + 1 {
		var got usage.Sum
		err := unpack(t.Context(), packed[:n], func(s usage.Sum) { got = s })
		onlyLabels := n == len(p.labels)+1
		if whole := n == len(packed); whole && got != want || (err == nil) != (whole || onlyLabels) {
			t.Errorf("%d bytes give %v, %v", n, got, err)
		}
	}
}
