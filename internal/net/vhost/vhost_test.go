package vhost

import "testing"

func TestFind(t *testing.T) {
	patterns := []string{"*.example.com", "Shop.example.com", "*.eu.example.com", Any}
	all, withoutAny := NewIndex(patterns), NewIndex(patterns[:3])
	for name, want := range map[string]int{
		"shop.example.com":    1,
		"SHOP.example.com.":   1,
		"a.shop.example.com":  0,
		"eu.example.com":      0,
		"a.eu.example.com":    2,
		"b.a.eu.example.com.": 2,
		"example.com":         3,
		".example.com":        3,
		"myexample.com":       3,
		"":                    3,
	} {
		if got := all.Find(name); got != want {
			t.Errorf("%q selects %d, want %d", name, got, want)
		}
		if want == 3 {
			want = None
		}
		if got := withoutAny.Find(name); got != want {
			t.Errorf("without *, %q selects %d, want %d", name, got, want)
		}
	}
}
