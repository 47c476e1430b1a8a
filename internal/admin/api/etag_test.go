package api

import (
	"fmt"
	"testing"
)

func TestEntityTags(t *testing.T) {
	f := func(want string, values ...string) {
		t.Helper()
		all, tags, ok := entityTags(values)
		if got := fmt.Sprint(all, tags, ok); got != want {
			t.Errorf("%q: %s, want %s", values, got, want)
		}
	}
	f("true [] true", "*")
	f("true [] true", " * ")
	f("false [{false a}] true", `"a"`)
	f("false [{true a} {false b}] true", ` W/"a" , "b",`)
	f("false [{false a,b} {false }] true", `"a,b",""`)
	f("false [{false a} {false b}] true", `"a"`, `"b"`)
	f("false [] false", "")
	f("false [] false", ",")
	f("false [] false")
	f("false [] false", `"a`)
	f("false [] false", `"a" "b"`)
	f("false [] false", `a`)
	f("false [] false", `w/"a"`)
	f("false [] false", `*,*`)
}
