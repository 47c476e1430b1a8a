package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/gateway/policy/quota"
	"weir/gateway/request"
	"weir/internal/base/identity"
	"weir/internal/config"
	"weir/limiter"
	"weir/limiter/escrow"
)

// Anew returns a warning for each limit that would forget what was spent if s replaced old. It ignores concurrency limits and windows
// under a minute, which forget soon anyway. whole is the configuration of which s may hold only the changed policies.
func (s *Set) Anew(old *Set, whole *config.Config) (warnings config.Faults) {
	warn := func(format string, args ...any) {
		warnings = append(warnings, config.Fault{Message: fmt.Sprintf(format, args...)})
	}
	removed := sync.OnceValue(func() map[likeness]string { return old.removedIn(whole) })
	for _, p := range s.policies {
		was := old.byName[p.Name]
		for _, name := range p.FormerNames {
			if was == nil || was.off {
				was = cmp.Or(old.byName[name], was)
			}
		}
		if was == nil {
			switch from := removed()[p.likeness()]; {
			case from == "":
			case slices.Contains(old.byName[from].FormerNames, p.Name):
				warn("%s", quota.FormerNameWarning(p.Name, from))
			case p.resumes():
				warn("policy %s: counters are reset to what was already counted under this name, which excludes usage under the name %s", p.Name, from)
			default:
				warn("%s", quota.RenameWarning(p.Name, from))
			}
			continue
		}
		if was == p || was.off || !was.remembers() {
			continue
		}
		if !slices.ContainsFunc(was.variants, func(from *variant) bool { return p.table[0].keeps(from) }) {
			what := "counters are reset"
			if p.resumes() {
				what = "counters are reset to what was already counted under the new settings"
			}
			warn("policy %s: %s, because %s changed", p.Name, what, s.changeOf(p, was, old))
			continue
		}
		for _, v := range p.variants {
			if !slices.ContainsFunc(was.variants, func(from *variant) bool { return v.keeps(from) }) {
				warn("policy %s: counters are reset for %s%s", p.Name, s.requestsOf(v), p.howToKeep())
			}
		}
		for _, from := range was.variants {
			if !slices.ContainsFunc(p.variants, func(v *variant) bool { return v.keeps(from) }) {
				warn("policy %s: previous usage by %s no longer counts", p.Name, old.requestsOf(from))
			}
		}
	}
	return slices.Compact(warnings)
}

// Resets returns what [Set.Anew] would if a gateway that started with old reloaded c. It does no I/O.
func Resets(old, c *config.Config) (config.Faults, error) {
	g := offlineRegistry()
	compile := func(conf config.Config) (*Set, error) {
		conf.Redis.TLS = false // Otherwise Compile reads the certificates.
		rules, err := request.NewRules(&conf, limiter.Hasher{}, nil)
		if err != nil {
			return nil, err
		}
		return g.Compile(&conf, rules)
	}
	was, err := compile(*old)
	if err != nil {
		return nil, err
	}
	g.current.Store(was)
	now, err := compile(*c)
	if err != nil {
		return nil, err
	}
	return now.Anew(was, c), nil
}

// remembers reports whether forgetting what p has counted would matter a minute later.
func (p *policy) remembers() bool {
	return !p.seats && (p.Algorithm == "quota" || p.Window.Every >= time.Minute)
}

// resumes reports whether p finds counts, as when an edit is undone, or another gateway has made it first.
func (p *policy) resumes() bool {
	v := p.table[0]
	return v.strict == nil && v.counter != nil && !v.counter.Empty()
}

// likeness is what a policy keeps when it is only renamed.
type likeness struct{ algorithm, dimensions string }

func (p *policy) likeness() likeness { return likeness{p.Algorithm, strings.Join(p.Dimensions, ",")} }

// removedIn returns the first name of each likeness among the policies of s that whole lacks, and whose counts matter.
func (s *Set) removedIn(whole *config.Config) map[likeness]string {
	stays := make(map[string]bool, len(whole.Policies))
	for i := range whole.Policies {
		stays[whole.Policies[i].Name] = true
	}
	removed := map[likeness]string{}
	for _, was := range slices.Backward(s.policies) {
		if was.remembers() && !stays[was.Name] {
			removed[was.likeness()] = was.Name
		}
	}
	return removed
}

// keeps reports whether what was spent at an earlier variant counts at v.
func (v *variant) keeps(from *variant) bool {
	sameKeys := v.policy.hasher == from.policy.hasher
	switch {
	case v.strict != nil || from.strict != nil:
		return from.strict != nil && sameKeys && slices.Contains(v.strictIDs, from.strictIDs[0])
	case v.counter == nil || from.counter == nil:
		return v.limiter == from.limiter && sameKeys
	}
	if v.spec.Algorithm == limiter.FixedWindow && v.spec.Rate.Per < from.spec.Rate.Per {
		return false // nobody knows in which of the shorter windows the units were spent
	}
	sameFamily := func(id uint64) bool { return id>>escrow.PeriodBits == from.counter.ID()>>escrow.PeriodBits }
	return v.counter.family == from.counter.family || slices.ContainsFunc(v.counter.formers, sameFamily)
}

// changeOf names the key whose change has cost a policy its counts.
func (s *Set) changeOf(p, was *policy, old *Set) string {
	switch {
	case p.Distinct != was.Distinct:
		return "`distinct`"
	case p.Algorithm != was.Algorithm:
		return "its algorithm"
	case p.meaning(s.rules) != was.meaning(old.rules):
		return "its dimensions or their sources"
	case p.Window != was.Window:
		return "its window"
	case p.Scope != was.Scope:
		return "its scope"
	case s.conf.Cluster.Name != old.conf.Cluster.Name:
		return "cluster.name"
	}
	return "its parent"
}

// requestsOf says which requests a variant is for.
func (s *Set) requestsOf(v *variant) string {
	for ; v != nil; v = v.base {
		if v.row > 0 {
			return "requests with " + s.overrideText(v)
		}
	}
	return "requests without an override"
}

func (p *policy) howToKeep() string {
	if p.Counts() {
		return "; set shared_count to true to use one counter per key across all overrides, or name the override to keep its counters when you edit it"
	}
	return "; name the override to keep its buckets when you edit it"
}

// Outlines describes the active policies that a restart must not refill.
func (g *Registry) Outlines() (all []quota.Outline) {
	s := g.current.Load()
	for _, p := range s.policies {
		slowBucket := !p.Counts() && p.Window.Every >= limiter.SlowRefill
		if !p.SavesCounts() && !slowBucket {
			continue
		}
		o := quota.Outline{
			Name:        p.Name,
			FormerNames: p.FormerNames,
			Algorithm:   p.Algorithm,
			Dimensions:  numberOf(identity.Of(p.meaning(s.rules))),
			Period:      p.Window.Calendar,
		}
		if p.Scope == "strict" || slowBucket {
			o.Scope = p.Scope
		}
		all = append(all, o)
	}
	return all
}
