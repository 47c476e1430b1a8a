package config

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"weir/internal/config/yamltree"
)

// numbered repeats a text, with @ replaced by 0, 1 and so on.
func numbered(n int, text string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(text, "@", fmt.Sprint(i)))
	}
	return all.String()
}

// nested returns anchors of which each holds the one before nine times.
func nested(form string) string {
	text := "policies:\n- &a0 {name: a, limit: 1}\n"
	for i := range 13 {
		text += fmt.Sprintf("- &a%d "+form+"\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 9))
	}
	return text
}

func TestTextsBeyondALimit(t *testing.T) {
	const web = "listeners: [{name: web, address: ':8000'}]\n"
	overrides := func(n int) string {
		return web + "policies:\n- name: p\n  limit: 1\n  overrides:\n" + strings.Repeat("  - {when: 'true', limit: 2}\n", n)
	}
	for name, c := range map[string]struct{ text, want string }{
		"nested merges":   {nested("{<<: [%s]}"), "the limit of 1000 keys"},
		"nested lists":    {nested("[%s]"), "the limit of 1000000 values"},
		"empty merges":    {strings.Replace(nested("{<<: [%s]}"), "{name: a, limit: 1}", "{}", 1), "the limit of 1000 keys"},
		"aliases as keys": {nested("{? [%s]: 1}"), "the limit of 1000000 values"},
		"a cycle":         {"policies: [&a {<<: [*a, *a, *a]}]", "inside its own anchor"},
		"a long alias":    {"a: &a " + strings.Repeat("x", 1<<20) + "\nb: [" + strings.Repeat("*a,", 300) + "]", "the limit of 256MiB"},
		"many keys":       {numbered(1001, "k@: 1\n"), "the limit of 1000 keys"},
		"a flow list":     {"a: [" + strings.Repeat("1,", yamltree.MaxValues) + "]", "the limit of 1000000 keys and list items"},
		"a block list":    {strings.Repeat("-\n", yamltree.MaxValues+1), "the limit of 1000000 keys and list items"},
		"JSON":            {"[" + strings.Repeat(`{"a":1},`, yamltree.MaxValues/2) + "1]", "the limit of 1000000 keys and list items"},
		"blank lines":     {strings.Repeat("\n", yamltree.MaxLines+1), "the limit of 2000000 lines"},
		"brackets":        {strings.Repeat("[", 10_001), "nesting limit of 10000"},
		"routes":          {web + "routes: [" + strings.Repeat("1,", maxSections+1) + "]", "100001 items, but the limit is 100000"},
		"listeners":       {"listeners: [" + strings.Repeat("1,", maxPeers+1) + "]", "10001 items, but the limit is 10000"},
		"overrides":       {overrides(4097), "has 4097 overrides, but the limit is 4095"},
	} {
		if _, err := Parse("f", []byte(c.text), os.LookupEnv); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %.200v, want %q", name, err, c.want)
		}
	}
	if _, err := ParseLimits([]Source{{Name: "f", Text: []byte(nested("{<<: [%s]}"))}}, nil); err == nil {
		t.Error("ParseLimits takes nested merges")
	}
	if _, err := Parse("f", []byte(overrides(4095)), os.LookupEnv); err != nil {
		t.Errorf("the most overrides: %v", err)
	}
}

func TestManyRoutesShareAnAnchor(t *testing.T) {
	text := "listeners: [{name: web, address: ':8000'}]\nroutes:\n- &common {name: first, timeout: 5s, respond: {body: ok}}\n" +
		numbered(10_000, "- {<<: *common, name: r@, match: {path: /@}}\n")
	c, err := Parse("f", []byte(text), os.LookupEnv)
	if err != nil || len(c.Routes) != 10_001 || c.Routes[10_000].Respond.Body != "ok" {
		t.Fatalf("%.200v", err)
	}
}
