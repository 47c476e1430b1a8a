package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"weir/tests/bench/machine"
)

const (
	maxGrowth     = 1.02 // of weir's own instructions, over the earlier release
	listedEntries = 25
)

// costs are the instructions for one request, by function or by package.
type costs map[string]float64

func (c costs) total() (sum float64) {
	for _, n := range c {
		sum += n
	}
	return sum
}

// own returns the part of c that is in weir's packages.
func (c costs) own() costs {
	own := maps.Clone(c)
	maps.DeleteFunc(own, func(name string, _ float64) bool { return !isOwn(name) })
	return own
}

func isOwn(function string) bool { return strings.HasPrefix(function, "weir/") }

func (c costs) byPackage() costs {
	packages := costs{}
	for function, n := range c {
		packages[packageOf(function)] += n
	}
	return packages
}

// byShortName drops the directories from the functions' names, so that a package that has moved keeps its entries.
func (c costs) byShortName() costs {
	short := costs{}
	for function, n := range c {
		name, _, _ := strings.Cut(function, "[")
		short[path.Base(name)] += n
	}
	return short
}

// packageOf returns the import path in a name such as weir/gateway.(*Gateway).serve.
func packageOf(function string) string {
	name, _, _ := strings.Cut(function, "[") // Type arguments have paths of their own.
	start := strings.LastIndexByte(name, '/') + 1
	last, _, _ := strings.Cut(name[start:], ".")
	return name[:start] + last
}

type instructionResult struct {
	name        string
	now, before costs
}

// growth returns weir's own instructions as a multiple of the earlier release's.
func (r instructionResult) growth() float64 { return r.now.own().total() / r.before.own().total() }

// checkGrowth fails for each row in which weir's own instructions have grown too much.
func checkGrowth(results []instructionResult) error {
	var all []error
	for _, r := range results {
		if len(r.now.own()) == 0 || len(r.before.own()) == 0 {
			all = append(all, fmt.Errorf("%s: no function of weir was counted, so a binary may lack its symbols", r.name))
		} else if r.growth() > maxGrowth {
			all = append(all, fmt.Errorf("%s: weir's own instructions are %.3f times the earlier release's, and may be %.2f",
				r.name, r.growth(), maxGrowth))
		}
	}
	return errors.Join(all...)
}

func renderInstructions(opt *options, results []instructionResult) string {
	var b strings.Builder
	b.WriteString(heading(opt, "Instructions for each request"))
	fmt.Fprintf(&b, "Written by `make bench-instructions`. Now: %s. Before: %s.\n", machine.Build(opt.weir), machine.Build(opt.before))
	for _, r := range results {
		fmt.Fprintf(&b, "\n## %s\n", r.name)
		writeLargest(&b, "Package", r.now.byPackage(), r.before.byPackage())
		writeLargest(&b, "Function", r.now, r.before)
		writeChanges(&b, r.now.own().byShortName(), r.before.own().byShortName())
	}
	fmt.Fprintf(&b, `
## Totals

Callgrind counts the user-space instructions of %d requests on %d connections, after %d others. A function counts only if nearly
every request calls it. weir's other functions, such as timers and samples, are occasional work. The garbage collector is off.
Timers also use the runtime's busy functions, so only the counts in weir's packages repeat.

| Request | In weir's packages | Before | Change | Occasional work | Before | In all, with Go and libraries | Before |
|---|--:|--:|--:|--:|--:|--:|--:|
`, countedRequests, countedConns, warmRequests)
	for _, r := range results {
		fmt.Fprintf(&b, "| %s | %.0f | %.0f | %+.1f %% | %.0f | %.0f | %.0f | %.0f |\n",
			r.name, r.now.own().total(), r.before.own().total(), 100*(r.growth()-1),
			r.now[occasional], r.before[occasional], r.now.total(), r.before.total())
	}
	return b.String()
}

// writeLargest writes a table of the entries that cost most in either release.
func writeLargest(b *strings.Builder, title string, now, before costs) {
	larger := maps.Clone(before)
	for name, n := range now {
		larger[name] = max(larger[name], n)
	}
	writeRanked(b, title, larger, now, before)
}

// writeChanges writes a table of the entries that differ most between the releases.
func writeChanges(b *strings.Builder, now, before costs) {
	change := maps.Clone(before)
	for name, n := range now {
		change[name] = math.Abs(n - before[name])
	}
	writeRanked(b, "Changed function of weir", change, now, before)
}

// writeRanked writes a table of the entries with the highest rank.
func writeRanked(b *strings.Builder, title string, rank, now, before costs) {
	names := slices.SortedFunc(maps.Keys(rank), func(x, y string) int {
		return cmp.Or(cmp.Compare(rank[y], rank[x]), strings.Compare(x, y))
	})
	fmt.Fprintf(b, "\n| %s | Now | Before |\n|---|--:|--:|\n", title)
	for _, name := range names[:min(len(names), listedEntries)] {
		fmt.Fprintf(b, "| `%s` | %.0f | %.0f |\n", name, now[name], before[name])
	}
}
