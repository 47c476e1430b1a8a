package addrlist

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "[]",
		" \n# none\n":                        "[]",
		"10.0.0.1 ; one\n\n2001:db8::/32":    "[10.0.0.1 2001:db8::/32]",
		"10.0.0.1\nsecret\n":                 "2: this line is not a valid address or range: use one such as 203.0.113.7 or 2001:db8::/32",
		"# a\n10.0.0.1,x\n10.0.0.2,y\n::1\n": "2: this line is not a valid address or range: use one such as 203.0.113.7 or 2001:db8::/32 (2 of 3 lines are invalid)",
		"{\n\"ips\": [\n\"10.0.0.1\"\n]}":    "1: the file looks like JSON, which is not supported: list one address or range per line",
		"10.0.0.1/8":                         `1: "10.0.0.1/8" has host bits set: use 10.0.0.0/8 for the range, or 10.0.0.1 for the single address`,
	} {
		var got string
		if f, problem := Parse("l.txt", text); problem != nil {
			got = fmt.Sprintf("%d: %s", problem.Line, problem.Message)
		} else {
			got = fmt.Sprint(f.Addresses)
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestLists(t *testing.T) {
	short, _ := Parse("short.txt", "# two\n10.0.0.1\n10.0.0.2\n")
	long, _ := Parse("long.txt", strings.Repeat("10.0.0.3\n", MaxShown+1))
	lists := NewLists(Files{"file:short": short, "file:long": long})
	items := []string{"file:long", "file:short", "10.0.0.4"}
	l, _ := lists.Add("a", items, false)
	if other, _ := lists.Add("b", slices.Clone(items), false); other != l || lists.At("b") != l {
		t.Error("equal lists are not shared")
	}
	if i := l.Index(2); i != MaxShown+3 || (*l.Addresses)[i] != "10.0.0.4" {
		t.Errorf("the last item is at %d", i)
	}
	var got []string
	for i, text := range lists.Shorten(*l.Addresses, MaxShown) {
		item, place := l.Origin(i)
		got = append(got, fmt.Sprintf("%s %d %s", text, item, place))
	}
	if want := []string{"file:long 0 ", "10.0.0.1 1 short.txt:2", "10.0.0.2 1 short.txt:3", "10.0.0.4 2 "}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if l, _ := lists.Add("c", []string{"file:short"}, true); fmt.Sprint(*l.Addresses) != "[10.0.0.1/32 10.0.0.2/32]" {
		t.Errorf("the prefixes are %v", *l.Addresses)
	}
	if _, err := lists.Add("d", slices.Repeat([]string{"file:long"}, MaxAddresses/MaxShown), false); err == nil {
		t.Error("a list beyond the limit is accepted")
	}
}
