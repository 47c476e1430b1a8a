package resolved

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"weir/internal/base/identity"
	"weir/internal/config"
)

// path returns a key's path, such as pools[0].retry.budget.
func (s *section) path(k Key) string {
	if s.list == "" {
		return k.name
	}
	return fmt.Sprintf("%s[%d].%s", s.list, s.index, k.name)
}

// id identifies a section across configurations, such as pools.api.
func (s *section) id() string { return s.list + "." + s.name }

// AutoKeys says what applies for each key that is auto, by paths such as pools[0].retry.budget.
func AutoKeys(conf *config.Config) map[string]string {
	all := map[string]string{}
	for _, s := range sectionsOf(conf) {
		for _, k := range s.keys {
			if k.isAuto && hasSectionOf(conf, k) {
				all[s.path(k)] = k.Auto()
			}
		}
	}
	return all
}

func hasSectionOf(conf *config.Config, k Key) bool {
	if conf.Backpressure == nil {
		return !strings.HasPrefix(k.name, "backpressure.")
	}
	if k.name == config.PriorityLevelsKey {
		return conf.Backpressure.LoadShedding != nil
	}
	return conf.Backpressure.CircuitBreaker != nil || !strings.HasPrefix(k.name, "backpressure.circuit_breaker.")
}

// Describe fills in the Auto field of conf's settings.
func Describe(conf *config.Config, settings []config.Setting) {
	auto := AutoKeys(conf)
	for i := range settings {
		settings[i].Auto = auto[settings[i].Key]
	}
}

// Pair is a key in two configurations. Old is zero if only the new one has the key.
type Pair struct {
	Old, New Key
	section  *section
}

// Path returns the key's path as a diff has it, with the name of a pool or route.
func (p Pair) Path() string {
	if p.section.list == "pools" || p.section.list == "routes" {
		return p.section.id() + "." + p.New.name
	}
	return p.section.path(p.New)
}

// Differs reports whether both configurations have the key, and behave differently in it.
func (p Pair) Differs() bool {
	if p.Old.name == "" {
		return false
	}
	return p.Old.value != p.New.value || when(p.Old.isAuto, p.Old.rule) != when(p.New.isAuto, p.New.rule)
}

// Pairs yields the keys of next that are auto in either configuration. It matches listeners, pools and routes by name.
func Pairs(old, next *config.Config) iter.Seq[Pair] {
	return func(yield func(Pair) bool) {
		before := map[string][]Key{}
		for _, s := range sectionsOf(old) {
			before[s.id()] = s.keys
		}
		for _, s := range sectionsOf(next) {
			was := before[s.id()]
			for i, k := range s.keys {
				p := Pair{New: k, section: &s}
				if was != nil {
					p.Old = was[i]
				}
				if (p.Old.isAuto || p.New.isAuto) && !yield(p) {
					return
				}
			}
		}
	}
}

// Digests identify which automatic defaults a configuration replaces, which [config.Config.Hash] can't see. There is one for each
// listener and pool, because gateways may have different ones, and one for the rest. They cover no values, wording or memory
// budgets, so they are the same across machines and releases.
func Digests(conf *config.Config) map[string]string {
	written := map[string][]string{}
	for _, s := range sectionsOf(conf) {
		if s.list == "" && s.name == machine {
			continue
		}
		var keys []string
		for _, k := range s.keys {
			if (!k.isAuto || k.isDigested) && (k.rule != "" || isOtherLength(k)) {
				keys = append(keys, s.id()+"."+k.name)
			}
		}
		part := when(s.list == "listeners" || s.list == "pools", s.id())
		written[part] = append(written[part], keys...)
	}
	digests := make(map[string]string, len(written))
	for part, keys := range written {
		slices.Sort(keys)
		digests[part] = fmt.Sprintf("%.4x", identity.Of(keys))
	}
	return digests
}

// isOtherLength reports whether k gives a queue another length than auto does.
func isOtherLength(k Key) bool {
	isLength := k.name == "connections.queue" || k.name == "backpressure.queue.max_length"
	return isLength && k.value != defaultQueueLength
}
