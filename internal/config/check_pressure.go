package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"weir/internal/base/printable"
	"weir/internal/config/yamltree"
)

// usualLevels are the nominal priority levels of a file that gives none. They are part of its hash.
var usualLevels = []PriorityLevel{{1, 0.1}, {2, 0.5}, {3, 1}}

// Bounds on backpressure.
const (
	maxQueueWeights = 10_000 // values of a dimension with a weight of their own
	maxDegrade      = 32     // levels
)

// under returns the path of a key in the value at path, which may be the whole text.
func under(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

// checkBackpressure checks backpressure, and gives pools what they take from it.
func (k *checker) checkBackpressure() {
	for i := range k.c.Pools {
		k.c.Pools[i].own = k.ownBreaker(fmt.Sprintf("pools[%d].breaker", i))
	}
	if b := k.c.Backpressure; b != nil {
		k.checkPressure(b, "backpressure")
		takeBreaker(k.c.Pools, b.CircuitBreaker)
	}
}

// checkPressure checks the backpressure at path, of a section that is laid over another what it gives itself, and fills in what is
// left to us.
func (k *checker) checkPressure(b *Backpressure, path string) {
	k.checkSignals(b, path)
	if b.LoadShedding != nil && k.gives("load_shedding") {
		k.checkLevels(b.LoadShedding, under(path, "load_shedding.priority_levels"))
	}
	if k.gives("concurrency") {
		k.checkConcurrency(&b.Concurrency, under(path, "concurrency"))
	}
	if k.gives("queue") {
		k.checkQueue(&b.Queue, under(path, "queue"))
	}
	if k.gives("degrade") {
		k.checkDegrade(b.Degrade, under(path, "degrade"))
	}
	if b.CircuitBreaker != nil && k.gives("circuit_breaker") {
		k.report(under(path, "circuit_breaker.max_timeout"), b.CircuitBreaker.problem())
		k.checkStatuses(b.CircuitBreaker, under(path, "circuit_breaker.statuses"))
	}
}

// gives says whether a key of backpressure is to be checked: always in a file, and in a section laid over another if it is there.
func (k *checker) gives(key string) bool { return !k.over || yamltree.Lookup(k.root, key) != nil }

// checkSignals checks that there is a signal if something goes by load. The fault is of the key that brought it about.
func (k *checker) checkSignals(b *Backpressure, path string) {
	s := &b.Signals
	sheds := b.LoadShedding != nil && b.LoadShedding.SheddingRate > 0
	if s.NetworkInterface != "" && s.Network == 0 && !k.faultyBelow(under(path, "signals")) {
		k.fault(under(path, "signals.network_interface"), "has no effect without a link capacity; set `network: 119MiB` for a 1 Gbit/s link")
	}
	anyOn := s.CPU != 0 || s.Memory != 0 || s.QueueDelay != 0 || s.InFlight >= 0 || s.Network != 0 || s.Endpoints != 0
	anyOn = anyOn || s.HostCPU != 0 || s.HostMemory != 0
	if anyOn || (!sheds && len(b.Degrade) == 0) || k.faultyBelow(under(path, "signals")) {
		return
	}
	const alone = "every signal is off, so load is always 0 and this setting never takes effect: turn on at least one under `signals`"
	switch {
	case k.gives("signals"):
		k.fault(under(path, "signals"), "every signal is off, so load is always 0 and `load_shedding` and `degrade` never take effect: turn on at least one signal")
	case sheds && k.gives("load_shedding"):
		k.fault(under(path, "load_shedding"), alone)
	default:
		k.fault(under(path, "degrade"), alone)
	}
}

func (k *checker) checkLevels(s *LoadShedding, path string) {
	if len(s.PriorityLevels) == 0 {
		s.PriorityLevels = slices.Clone(usualLevels)
		return
	}
	const levels = "use 1 (high), 2 (normal) or 3 (low)"
	first, most := map[int]int{}, Ratio(0)
	for i, l := range s.PriorityLevels {
		at := fmt.Sprintf("%s[%d]", path, i)
		most = max(most, l.Multiplier)
		if !k.given(at + ".multiplier") {
			k.fault(at+".multiplier", "is missing: use a value from 0 (never shed) to 1 (shed first)")
		}
		j, twice := first[l.Level]
		switch level := at + ".level"; {
		case !k.given(level):
			k.fault(level, "is missing: %s", levels)
		case k.faults.paths[level]:
		case l.Level == 0:
			k.fault(level, "level 0 is for critical requests, which are never shed: %s, or remove the level", levels)
		case l.Level < 0 || l.Level > 3:
			k.fault(level, "%d is not a valid priority level: %s", l.Level, levels)
		case twice:
			k.fault(level, "level %d appears twice, first on line %s: remove one", l.Level, k.line(fmt.Sprintf("%s[%d].level", path, j)))
		default:
			first[l.Level] = i
		}
	}
	if most == 0 && s.SheddingRate > 0 && !k.faultyBelow(path) {
		k.fault(path, "every multiplier is 0, so nothing is ever shed; raise one above 0, or set `shedding_rate: 0`")
	}
}

func (k *checker) checkConcurrency(c *Concurrency, path string) {
	usual := pressureDefaults().Concurrency
	if c.Algorithm == "fixed" && !k.faults.paths[path+".algorithm"] {
		for _, f := range []struct {
			key       string
			is, usual int
		}{{"min", c.Min, usual.Min}, {"max", c.Max, usual.Max}, {"initial", c.Initial, usual.Initial}} {
			if f.is != f.usual {
				k.fault(under(path, f.key), "the `fixed` algorithm always allows connections.max requests per endpoint; set `algorithm: gradient` (or vegas or aimd), or remove %s", f.key)
			}
		}
		return
	}
	switch {
	case c.Min > c.Max && k.given(path+".max"):
		k.fault(path+".max", "%d is less than `min` (%d): increase `max`, or lower `min`", c.Max, c.Min)
	case c.Min > c.Max:
		k.fault(path+".min", "%d is greater than `max` (%d): lower `min`, or increase `max`", c.Min, c.Max)
	case c.Initial != 0 && (c.Initial < c.Min || c.Initial > c.Max):
		k.fault(path+".initial", "%d is out of range: use a value between `min` and `max` (%d to %d)", c.Initial, c.Min, c.Max)
	}
}

func (k *checker) checkQueue(q *Queue, path string) {
	if q.By != "" && k.known != nil {
		k.checkReference(path+".by", "dimension", q.By, &k.known.dimensions)
	} else if q.By == "" && len(q.Weights) > 0 {
		k.fault(path+".by", "is missing; queue weights require a dimension, for example `by: tenant`")
	}
	if at := path + ".aging"; q.Aging != nil && neverAges(*q.Aging, q.MaxWait) && !k.faults.paths[path+".max_wait"] {
		k.fault(at, "%s must be shorter than max_wait (%s), or aging never takes effect: %s",
			printable.ExactDuration(*q.Aging), printable.ExactDuration(q.MaxWait), agingAdvice)
	}
	if len(q.Weights) > maxQueueWeights {
		k.fault(path+".weights", "there are %d weights, but at most %d are allowed: omit those that equal default_weight", len(q.Weights), maxQueueWeights)
		return
	}
	first := make(map[string]int, len(q.Weights))
	for i, w := range q.Weights {
		if w.Value == "" {
			continue // recorded as missing
		}
		if j, twice := first[w.Value]; twice {
			k.fault(fmt.Sprintf("%s.weights[%d].value", path, i), "the value %s appears twice, first on line %s: remove one", quote(w.Value), k.line(fmt.Sprintf("%s.weights[%d].value", path, j)))
			continue
		}
		first[w.Value] = i
	}
}

const agingAdvice = "lower it, use 0s to disable it, or remove it to use the default"

// neverAges says whether nobody who waits that long at most lives to age, though somebody waits and is to age.
func neverAges(aging, wait time.Duration) bool { return aging > 0 && wait > 0 && aging >= wait }

// poolNeverAges says whether nobody in the queue of p lives to age because of what p gives itself.
func (c *Config) poolNeverAges(p *Pool) bool {
	if p.Connections.QueueTimeout == nil || c.Backpressure == nil || c.Backpressure.Queue.Aging == nil {
		return false
	}
	length, wait := c.Queue(p)
	return length > 0 && neverAges(c.Aging(p), wait)
}

// degradable is what can be done without.
var degradable = []string{"mirror", "access_log", "retries", "ratelimit_headers", "tracing"}

func (k *checker) checkDegrade(levels []DegradeLevel, path string) {
	if len(levels) > maxDegrade {
		k.fault(path, "there are %d levels, but the limit is %d: remove some", len(levels), maxDegrade)
		return
	}
	last, off := -1, map[string]int{}
	for i, l := range levels {
		at := fmt.Sprintf("%s[%d]", path, i)
		if l.At != 0 && last >= 0 && l.At <= levels[last].At {
			k.fault(at+".at", "%v must be higher than the previous level (%v): order the levels from lowest to highest load", float64(l.At), float64(levels[last].At))
		} else if l.At != 0 {
			last = i
		}
		if l.ServeStale && !k.caches() {
			k.fault(at+".serve_stale", "no route caches responses, so there is nothing stale to serve; set `cache: {enabled: true}` on a route, or remove serve_stale")
		}
		if len(l.Disable) == 0 && !l.ServeStale && !k.faultyBelow(at+".disable") && !k.faultyBelow(at+".serve_stale") {
			k.fault(at+".disable", "is missing, so the level does nothing; use one or more of %s, or `serve_stale: true`", strings.Join(degradable, ", "))
		}
		for j, what := range l.Disable {
			key := fmt.Sprintf("%s.disable[%d]", at, j)
			before, twice := off[what]
			switch {
			case !slices.Contains(degradable, what):
				advice := cmp.Or(didYouMean(what, degradable), ": use one of "+strings.Join(degradable, ", "))
				k.fault(key, "%s is not a feature that can be disabled%s", quote(what), advice)
			case twice:
				k.fault(key, "%s is already disabled by %s[%d]: remove one", what, path, before)
			default:
				off[what] = i
			}
		}
	}
}

// problem returns what is wrong with the values of b together, or "".
func (b *Breaker) problem() string {
	if b.MaxTimeout >= b.Timeout {
		return ""
	}
	return fmt.Sprintf("%s is less than `timeout` (%s): increase `max_timeout`, or lower `timeout`",
		printable.ExactDuration(b.MaxTimeout), printable.ExactDuration(b.Timeout))
}

// FailingStatuses returns the ranges of Statuses, or nil if it is empty.
func (b *Breaker) FailingStatuses() ([]StatusRange, error) {
	if b.Statuses == "" {
		return nil, nil
	}
	return ParseStatuses(strings.Join(splitList(b.Statuses), ","))
}

func (k *checker) checkStatuses(b *Breaker, path string) {
	ranges, err := b.FailingStatuses()
	if err != nil || slices.ContainsFunc(ranges, func(r StatusRange) bool { return r.From < 400 }) {
		k.fault(path, "%s is not a list of error statuses: use codes or ranges from 400 to 599, such as [500-599] or [429, 503]",
			quote(strings.Join(splitList(b.Statuses), ", ")))
	}
}

var breakerLayout = layoutOf(reflect.TypeFor[Breaker]())

// breakerTimes are the bits of Breaker's fields that its problem is about.
var breakerTimes = uint64(1)<<breakerLayout.byKey["timeout"].index | 1<<breakerLayout.byKey["max_timeout"].index

// ownBreaker returns the bits of Breaker's fields that the file gives in the one at path.
func (k *checker) ownBreaker(path string) (own uint64) {
	if !k.given(path) {
		return 0
	}
	for _, f := range breakerLayout.fields {
		if k.given(path + "." + f.key) {
			own |= 1 << f.index
		}
	}
	return own
}

// takeBreaker gives pools the values of b, or the defaults if it is nil, that their own breakers do not give.
func takeBreaker(pools []Pool, b *Breaker) {
	from := breakerLayout.defaults
	if b != nil {
		from = reflect.ValueOf(b).Elem()
	}
	for i := range pools {
		to := reflect.ValueOf(&pools[i].Breaker).Elem()
		for _, f := range breakerLayout.fields {
			if pools[i].own&(1<<f.index) == 0 {
				to.Field(f.index).Set(from.Field(f.index))
			}
		}
	}
}
