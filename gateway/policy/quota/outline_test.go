package quota

import (
	"strings"
	"testing"
)

func TestAnew(t *testing.T) {
	before := []Outline{{Name: "a", Period: "month"}, {Name: "other", Period: "month"}}
	f := func(want string, now ...Outline) {
		t.Helper()
		got := strings.Join(Anew(before, append(now, before[1])), "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%+v: got %q, want %q", now, got, want)
		}
	}
	f("")
	f("", before[0], Outline{Name: "added", Period: "month"})
	f("", Outline{Name: "b", Period: "month", FormerNames: []string{"a"}})
	f("former_names: [a]", Outline{Name: "b", Period: "month"})
	f("its window", Outline{Name: "a", Period: "year"})
	f("its scope", Outline{Name: "a", Period: "month", Scope: "strict"})
}
