package overlay

import (
	"testing"

	"weir/internal/config/resolved"
)

const (
	usualLevels   = `[{"level":1,"multiplier":0.1},{"level":2,"multiplier":0.5},{"level":3,"multiplier":1}]`
	usualShedding = `{"priority_levels":` + usualLevels + `}`
	autoLevels    = `"x-auto":{"load_shedding.priority_levels":""}`
)

func TestOnlyWrittenPriorityLevelsShedTogether(t *testing.T) {
	for _, c := range []struct {
		file, posted string
		inOrder      bool
	}{
		{file: `{}`, inOrder: true},
		{file: `{priority_levels: auto}`, inOrder: true},
		{file: `{priority_levels: []}`, inOrder: true},
		{file: usualShedding},
		{file: usualShedding, posted: `{"load_threshold":0.5}`},
		{file: usualShedding, posted: `{"load_shedding":{}}`, inOrder: true},
		{file: usualShedding, posted: `{"load_shedding":{"priority_levels":"auto"}}`, inOrder: true},
		{file: `{}`, posted: `{"load_threshold":0.5}`, inOrder: true},
		{file: `{}`, posted: `{"load_shedding":` + usualShedding + `}`},
		{file: `{}`, posted: `{"load_shedding":` + usualShedding + `,` + autoLevels + `}`, inOrder: true},
		{file: `{}`, posted: `{"load_shedding":{"priority_levels":[{"level":3,"multiplier":1}]},` + autoLevels + `}`},
	} {
		n := start(t, "backpressure: {load_shedding: "+c.file+"}")
		if c.posted != "" {
			n.do(post(c.posted))
		}
		if got := resolved.ShedsInOrder(n.Conf); got != c.inOrder || n.isAuto("load_shedding.priority_levels") != got {
			t.Errorf("the file %s and the body %s shed in order: %v, want %v", c.file, c.posted, got, c.inOrder)
		}
	}
}

func TestStoredPriorityLevelsWithoutMarkAreWritten(t *testing.T) {
	n := start(t, "backpressure: {load_shedding: {}}")
	n.write("set", map[string]string{Backpressure.key("load_shedding"): usualShedding})
	if resolved.ShedsInOrder(n.Conf) {
		t.Error("the levels that 0.9.0 has stored count as auto, want them written")
	}
}

func TestAutoPriorityLevelsKeepTheHashAndTheDigests(t *testing.T) {
	auto := file(t, "backpressure: {load_shedding: {}}")
	written := file(t, "backpressure: {load_shedding: "+usualShedding+"}")
	if auto.Hash() != written.Hash() || resolved.Digests(auto)[""] != resolved.Digests(written)[""] {
		t.Error("the two files have different hashes or digests, want the same, as in 0.9.0")
	}
}
