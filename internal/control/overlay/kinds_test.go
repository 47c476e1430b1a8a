package overlay

import (
	"slices"
	"strings"
	"testing"
)

func TestKindsDoNotOverlap(t *testing.T) {
	for i, spec := range kinds {
		if spec.prefix == "" || strings.Contains(string(spec.prefix), "/") {
			t.Errorf("%q cannot begin a key", spec.prefix)
		}
		if spec.apply != nil && spec.section == "" {
			t.Errorf("%s is a part of the configuration, and needs a section", spec.prefix)
		}
		for _, earlier := range kinds[:i] {
			if earlier.prefix == spec.prefix || spec.section != "" && earlier.section == spec.section {
				t.Errorf("%s and %s share a prefix or a section", earlier.prefix, spec.prefix)
			}
		}
	}
}

func TestKindsOutsideTheConfigurationAreLeftAlone(t *testing.T) {
	for _, key := range []string{"silence/a", "planned-event/a", "wrong-anomaly/a", "of-a-later-version/a"} {
		n := start(t, plain)
		n.write("note", map[string]string{key: `{"a":1}`})
		n.has("")
		id := n.State.Revision
		change, err := n.Change(id)
		if err != nil || change.Diff != nil || change.Detail != label(key) {
			t.Errorf("%s: the history has %+v, %v", key, change, err)
		}
		for _, undo := range []func(*Draft) error{restore(0), revert(id)} {
			if p, err := n.Plan(undo); err != nil || len(p.Values) > 0 {
				t.Errorf("%s: an undo plans %+v, %v", key, p, err)
			}
		}
		kind, name := split(key)
		n.refuses(func(d *Draft) error { return d.Put(kind, name, []byte("{}")) }, "not part of the configuration")
		if !slices.Equal(n.Names(kind), []string{name}) {
			t.Errorf("%s: the names are %q", key, n.Names(kind))
		}
	}
}

func TestKeyAt(t *testing.T) {
	n := start(t, "switches: [{name: beta}]\n")
	for path, want := range map[string]string{
		"switches[0].name":      "switch/beta",
		"switches[1].name":      "",
		"switches":              "",
		"backpressure.low.name": "backpressure/low",
		"backpressure.low[0]":   "backpressure/low",
		"backpressure":          "",
		"pools[0].name":         "",
		"":                      "",
	} {
		equal(t, n.keyAt(path), want)
	}
}
