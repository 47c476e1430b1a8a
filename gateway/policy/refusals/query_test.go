package refusals

import (
	"fmt"
	"os"
	"testing"
	"time"
	"unique"
)

// BenchmarkFullHistory asks about 14 days of full files, whose keys stay the same or change with each hour.
func BenchmarkFullHistory(b *testing.B) {
	now := time.Now()
	for name, newKeys := range map[string]int{"same keys": 0, "new keys": 8000} {
		s := NewStore(b.TempDir(), now)
		cause := unique.Make(Cause{Policy: "per-key", Limit: 100, Window: "1m"})
		for hours := range 14 * 24 {
			start := MinuteOf(now).hour() - Minute(60*hours)
			t := newTable(hourlyRows, 0)
			for i := range 8000 {
				at := start + Minute(i%60)
				t.add(identity{key: fmt.Sprintf("key-%020d", i+hours*newKeys), cause: cause}, Span{First: at, Last: at, Count: 1})
			}
			if err := os.WriteFile(s.pathOf(start), encode(t, roster{}), 0o600); err != nil {
				b.Fatal(err)
			}
		}
		for question, keys := range map[string][]string{"totals": nil, "one key": {"acme"}} {
			b.Run(name+"/"+question, func(b *testing.B) {
				for b.Loop() {
					if a, err := s.Find(b.Context(), Query{To: MinuteOf(now) + 60, Keys: keys}); err != nil || a.Unreadable > 0 {
						b.Fatalf("%d hours are unreadable: %v", a.Unreadable, err)
					}
				}
			})
		}
	}
}
