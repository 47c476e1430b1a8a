package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"weir/internal/match/expr"
)

// leastBurst is the part of a second whose bytes a burst holds at least: timers are too coarse for less, and the rate is not reached.
const leastBurst = 100

// minShape is the least rate that bodies flow at.
const minShape = Size(1 << 10)

// maxShapingOverrides bounds the work whenever a flow becomes busy or idle.
const maxShapingOverrides = 32

func (k *checker) checkShaping() {
	rules := k.c.Shaping
	k.checkNames("shaping", len(rules), func(i int) string { return rules[i].Name })
	for i := range rules {
		path := fmt.Sprintf("shaping[%d]", i)
		if rules[i].By != "" {
			k.checkReference(path+".by", "dimension", rules[i].By, &k.known.dimensions)
		}
		if !k.given(path + ".scope") {
			rules[i].Scope = cmp.Or(k.c.DefaultScope, "local")
		}
		k.checkRates(&rules[i], path)
		k.checkShapingOverrides(&rules[i], path)
	}
	k.checkShapedRoutes(rules)
}

// checkShapedRoutes checks that the routes of rules exist, and that no route is in two of them.
func (k *checker) checkShapedRoutes(rules []Shaping) {
	everywhere := slices.IndexFunc(rules, func(s Shaping) bool { return len(s.Routes) == 0 })
	if everywhere >= 0 && k.faultyBelow(fmt.Sprintf("shaping[%d].routes", everywhere)) {
		everywhere = -1 // it was meant to have some
	}
	holder := map[string]int{}
	for i := range rules {
		if k.faults.full() {
			return
		}
		path := fmt.Sprintf("shaping[%d].routes", i)
		if everywhere >= 0 && i != everywhere && !k.faultyBelow(path) {
			at, other := i, everywhere
			if i < everywhere {
				at, other = everywhere, i
			}
			k.fault(fmt.Sprintf("shaping[%d].routes", at), "this rule overlaps the rule on line %s, because a rule without `routes` applies to every route: list different routes in each",
				k.line(fmt.Sprintf("shaping[%d]", other)))
		}
		for j, name := range rules[i].Routes {
			at := fmt.Sprintf("%s[%d]", path, j)
			k.checkReference(at, "route", name, &k.known.routes)
			switch other, taken := holder[name]; {
			case taken && other == i:
				k.fault(at, "the route %s appears twice: remove one", quote(name))
			case taken:
				k.fault(at, "the route %s is already in the rule %s, and can be in only one rule: remove the route from one of the rules", quote(name), quote(rules[other].Name))
			default:
				holder[name] = i
			}
		}
	}
}

// bandwidth is one direction of the flows of a rule or an override.
type bandwidth struct {
	key                    string // download or upload
	rate, guarantee, total Size
}

// bandwidths returns both directions of the flows under an override. An empty one stands for the rule itself.
func (s *Shaping) bandwidths(o *ShapingOverride) [2]bandwidth {
	guarantee := *cmp.Or(o.Guarantee, &s.Guarantee)
	return [...]bandwidth{
		{"download", *cmp.Or(o.Download, &s.Download), guarantee, s.TotalDownload},
		{"upload", *cmp.Or(o.Upload, &s.Upload), guarantee, s.TotalUpload},
	}
}

// checkRates checks what a rule says of each direction.
func (k *checker) checkRates(s *Shaping, path string) {
	var fastest bandwidth
	for _, o := range append([]ShapingOverride{{}}, s.Overrides...) {
		for _, b := range s.bandwidths(&o) {
			if b.rate == 0 {
				b = bandwidth{key: "total_" + b.key, rate: b.total}
			}
			if b.rate > fastest.rate {
				fastest = b
			}
		}
	}
	isFaulty := func(key string) bool { return k.faults.paths[path+"."+key] }
	hasTotal := k.hasTotal(s, path)
	if fastest.rate == 0 && !hasTotal && !isFaulty("download") && !isFaulty("upload") && !k.faultyBelow(path+".overrides") {
		k.fault(path, "the rule has no bandwidth limit; set `download` or `upload` in bytes per second, for example `download: 10MiB`")
	}
	for _, b := range s.bandwidths(new(ShapingOverride)) {
		k.checkLeastRate(path+"."+b.key, b.rate)
		switch total := path + ".total_" + b.key; {
		case b.total == 0 || isFaulty(b.key):
		case b.total < b.rate:
			k.fault(total, "%v is less than the per-flow %s rate (%v): increase the total, or lower %s", b.total, b.key, b.rate, b.key)
		case b.total < minShape:
			k.checkLeastRate(total, b.total)
		default:
			k.checkGuarantee(path+".guarantee", b)
		}
	}
	k.checkBurst(s, path, fastest)
	if s.Guarantee > 0 && !hasTotal {
		k.fault(path+".guarantee", needsTotal, "guarantee")
	}
}

const needsTotal = "a bandwidth %s has no effect without a total limit: set total_download or total_upload, or remove `%[1]s`"

// hasTotal reports whether a rule has a total, or was meant to.
func (k *checker) hasTotal(s *Shaping, path string) bool {
	return s.TotalDownload > 0 || s.TotalUpload > 0 || k.faults.paths[path+".total_download"] || k.faults.paths[path+".total_upload"]
}

func (k *checker) checkLeastRate(path string, rate Size) {
	if rate > 0 && rate < minShape {
		k.fault(path, "%v bytes per second is too low: use %v or more, or 0 for no limit", rate, minShape)
	}
}

// checkGuarantee checks a direction that has a total.
func (k *checker) checkGuarantee(path string, b bandwidth) {
	if b.rate > 0 && b.guarantee > b.rate {
		k.fault(path, "%v is greater than the per-flow %s rate (%v): lower the guarantee", b.guarantee, b.key, b.rate)
	} else if b.guarantee > b.total {
		k.fault(path, "%v is greater than total_%s (%v): lower the guarantee", b.guarantee, b.key, b.total)
	}
}

// checkBurst checks that a burst that is given lets a flow reach its rates.
func (k *checker) checkBurst(s *Shaping, path string, fastest bandwidth) {
	least := (fastest.rate + leastBurst - 1) / leastBurst
	if s.Burst == nil || *s.Burst >= least {
		return
	}
	least = (least + 1<<10 - 1) >> 10 << 10 // whole KiB
	k.fault(path+".burst", "%v is less than 10 ms of traffic at the %s rate (%v), so flows would run well below that rate: "+
		"use %v or more, or remove `burst`", *s.Burst, fastest.key, fastest.rate, least)
}

func (k *checker) checkShapingOverrides(s *Shaping, rule string) {
	if len(s.Overrides) > maxShapingOverrides {
		k.fault(rule+".overrides", "the rule has %d overrides, but the maximum is %d: combine conditions", len(s.Overrides), maxShapingOverrides)
		return
	}
	for i := range s.Overrides {
		o, path := &s.Overrides[i], fmt.Sprintf("%s.overrides[%d]", rule, i)
		k.checkShapingCondition(path+".when", o.When)
		for j, earlier := range s.Overrides[:i] {
			if o.When != "" && o.When == earlier.When {
				k.fault(path+".when", "overrides[%d] has the same condition, and the first match wins: merge the two", j)
			} else if o.Name != "" && o.Name == earlier.Name {
				k.fault(path+".name", "overrides[%d] has the same name: rename one of them", j)
			}
		}
		if o.Name == "default" || strings.ContainsAny(o.Name, "[]") {
			k.fault(path+".name", "%s could be mistaken for the other flows in metrics: choose another name", quote(o.Name))
		}
		if o.Weight != nil && !k.hasTotal(s, rule) {
			k.fault(path+".weight", needsTotal, "weight")
		}
		if o.Guarantee != nil && *o.Guarantee > 0 && !k.hasTotal(s, rule) {
			k.fault(path+".guarantee", needsTotal, "guarantee")
		}
		k.checkOverriddenRates(s, o, path)
	}
}

// checkOverriddenRates leaves what an override inherits to the rule's own check.
func (k *checker) checkOverriddenRates(s *Shaping, o *ShapingOverride, path string) {
	for i, b := range s.bandwidths(o) {
		key, setsRate := path+"."+b.key, [...]bool{o.Download != nil, o.Upload != nil}[i]
		if setsRate {
			k.checkLeastRate(key, b.rate)
		}
		switch {
		case b.total == 0 || k.faults.paths[key]:
		case setsRate && b.rate > b.total:
			k.fault(key, "%v is greater than total_%s (%v): increase the total, or lower %[2]s", b.rate, b.key, b.total)
		case o.Guarantee != nil:
			k.checkGuarantee(path+".guarantee", b)
		case setsRate && b.rate > 0 && b.rate < b.guarantee:
			k.fault(key, "%v is less than the rule's guarantee (%v): give this override a lower `guarantee`, or 0", b.rate, b.guarantee)
		}
	}
}

func (k *checker) checkShapingCondition(path, source string) {
	k.checkWhen(path, source)
	if env := k.known.exprs.env; env != nil && strings.Contains(source, "json") {
		if program, err := env.Compile(source, expr.Bool); err == nil && program.Reads().Body {
			k.fault(path, "this condition can't read the body itself: define a dimension with `from: json:PATH`, and test that")
		}
	}
}
