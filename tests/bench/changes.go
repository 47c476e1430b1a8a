package main

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"weir/tests/bench/stats"
)

// legTwin is a second copy of the weir under test. How far the two differ is the noise of a run.
const legTwin = "weir, second copy"

// maxNoise is the most by which two copies of one binary may differ in a run that is to decide anything.
const maxNoise = 0.02

func without(legs []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(legs), func(leg string) bool { return slices.Contains(names, leg) })
}

// excess returns how much more CPU per request weir takes than another leg, as a fraction. It reports false if one of them is missing.
func (t *table) excess(leg string) (float64, bool) {
	weir, other := t.row("weir"), t.row(leg)
	if weir == nil || other == nil {
		return 0, false
	}
	return stats.Of(pairwise(weir.cpu, other.cpu, over)).Median - 1, true
}

// scatters reports whether the rounds leave the difference between the two copies too uncertain: its standard error is over a third
// of maxNoise. That goes by the spread of the rounds, not by their result.
func (t *table) scatters() bool {
	weir, twin := t.row("weir"), t.row(legTwin)
	if weir == nil || twin == nil {
		return false
	}
	deviations := pairwise(weir.cpu, twin.cpu, over)
	median := stats.Of(deviations).Median
	for i := range deviations {
		deviations[i] = math.Abs(deviations[i] - median)
	}
	const errorPerDeviation = 1.86 // of a median of normal values, by their median absolute deviation
	return errorPerDeviation*stats.Of(deviations).Median/math.Sqrt(float64(len(deviations))) > maxNoise/3
}

// noise returns the most by which the two copies of weir differ in any table, and that table's name.
func noise(tables []*table) (most float64, where string) {
	for _, t := range tables {
		if d, ok := t.excess(legTwin); ok && !t.isTrio && math.Abs(d) >= most {
			most = math.Abs(d)
			where = t.name
		}
	}
	return most, where
}

// checkNoise returns an error if the run was too noisy to decide anything.
func checkNoise(tables []*table) error {
	if most, where := noise(tables); most > maxNoise {
		return fmt.Errorf("two copies of one binary differ by %.1f %% (%s), and %.0f %% is allowed: use a quiet machine or more rounds",
			100*most, where, 100*maxNoise)
	}
	return nil
}

// publishIfQuiet is publish, but a noisy run only prints its report and returns an error.
func publishIfQuiet(opt *options, report string, tables []*table) error {
	if err := checkNoise(tables); err != nil {
		fmt.Print(report)
		return err
	}
	return publish(opt, report)
}

// changes says how noisy the run was, and which tables differ from the earlier weir by more than noise can explain.
func changes(tables []*table) string {
	most, where := noise(tables)
	if where == "" {
		return ""
	}
	text := fmt.Sprintf("With one gateway, two copies of the same binary differ by at most **%.1f %%** (%s).\n", 100*most, where)
	var changed strings.Builder
	compared := false
	for _, t := range tables {
		d, ok := t.excess(legBefore)
		compared = compared || ok
		if math.Abs(d) > max(most, maxNoise) {
			fmt.Fprintf(&changed, "- %s: %+.1f %%\n", t.name, 100*d)
		}
	}
	switch {
	case !compared:
		return text
	case changed.Len() == 0:
		return text + fmt.Sprintf("No load differs from the earlier weir by more than %.1f %%.\n", 100*max(most, maxNoise))
	}
	return text + fmt.Sprintf("These loads differ from the earlier weir by more than %.1f %%:\n\n%s", 100*max(most, maxNoise), &changed)
}
