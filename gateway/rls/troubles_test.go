package rls

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestTroublesAreCountedAndForgotten(t *testing.T) {
	var troubles Troubles
	start := mono.Time(0)
	troubles.Note("shop-prod", "unknown", start)
	troubles.Note("", "too large", start)
	troubles.Note("", "malformed", start.Add(50*time.Second))
	want := []Trouble{{"shop-prod", "unknown", 1, start}, {"", "malformed", 2, start.Add(50 * time.Second)}}
	for after, want := range []([]Trouble){want, want[1:], nil} {
		if got := troubles.Recent(start.Add(time.Duration(after)*30*time.Second + 55*time.Second)); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("look %d: %v, want %v", after, got, want)
		}
	}
}

func TestMadeUpDomainsHideNoFailure(t *testing.T) {
	var troubles Troubles
	for i := range 100 {
		troubles.Note(fmt.Sprint(i, "\n", strings.Repeat("a", 1000)), "unknown", 0)
	}
	troubles.Note("", "malformed", 0)
	all := troubles.Recent(0)
	if len(all) != maxDomains+1 || all[maxDomains].Cause != "malformed" {
		t.Errorf("%d troubles: %v", len(all), all)
	}
	if name := all[0].Domain; len(name) > 2*maxShown || strings.Contains(name, "\n") {
		t.Errorf("a domain is shown as %q", name)
	}
}
