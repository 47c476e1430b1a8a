package overlay

import (
	"cmp"
	"fmt"
	"slices"

	"weir/internal/config"
	"weir/internal/control"
)

// maxBatch bounds each list of a Batch.
const maxBatch = maxPolicies

func (b *Batch) checkSize() error {
	if max(len(b.Policies), len(b.DeletePolicies), len(b.Switches), len(b.Drains)) > maxBatch {
		return fmt.Errorf("%w: a single change can include at most %d policies, deletions, feature flags or drains", ErrConflict, maxBatch)
	}
	return nil
}

// rejectSurplus makes misfits of the policies beyond maxPolicies, without decoding them, and returns the other keys.
// Only a restored backup can hold that many.
func (l *Layer) rejectSurplus(keys []string) []string {
	count := 0
	for range l.State.Entries(Policy.key("")) {
		count++
	}
	if count <= maxPolicies {
		return keys
	}
	byAge := func(a, b control.Entry) int { return cmp.Compare(a.Created, b.Created) }
	last := slices.SortedStableFunc(l.State.Entries(Policy.key("")), byAge)[maxPolicies-1]
	err := fmt.Errorf("the store has %d policies, and the limit is %d: delete some, or put them in the configuration file", count, maxPolicies)
	return slices.DeleteFunc(keys, func(key string) bool {
		e := l.State.Get(key)
		kind, _ := split(key)
		if kind != Policy || e.Value == "" || cmp.Or(byAge(e, last), cmp.Compare(key, last.Key)) <= 0 {
			return false
		}
		l.misfits[key] = misfit{kept: l.inForce(key), err: err}
		return true
	})
}

// An effort is the work that is left for telling good entries from misfits. Each attempt goes over all that is in force, so
// without a bound the work would grow with the square of the entries. The unit is one policy in force.
type effort int

const maxEffort effort = 100_000_000 // enough for maxPolicies of which every other one is a misfit

const (
	switchEffort = 200  // an attempt decodes all switches again
	listEffort   = 10   // and lists all entries
	trialEffort  = 1000 // a trial compiles a policy
	largeTrial   = 5000 // policies; smaller trials are free, so that a failing disk doesn't use up the effort
)

// spend charges a failed attempt with some entries, and reports whether further ones are allowed.
func (e *effort) spend(l *Layer, entries []control.Entry) bool {
	*e -= effort(len(l.Conf.Policies))
	isSwitch := func(x control.Entry) bool {
		kind, _ := split(x.Key)
		return kind == Switch
	}
	if slices.ContainsFunc(entries, isSwitch) {
		*e -= effort(len(l.Conf.Switches)*switchEffort + len(l.misfits)*listEffort)
	}
	return *e > 0
}

// charging returns a Trial that charges e for the large configurations that try refuses.
func (e *effort) charging(try Trial) Trial {
	if try == nil {
		return nil
	}
	return func(conf *config.Config) error {
		err := try(conf)
		if err != nil && len(conf.Policies) > largeTrial {
			*e -= effort(len(conf.Policies) * trialEffort)
		}
		return err
	}
}

// rejectAll makes misfits of entries that have failed together with cause.
func (l *Layer) rejectAll(entries []control.Entry, cause error) {
	err := fmt.Errorf("too many entries are invalid to validate each separately; this entry was in a batch that failed: %.200s", cause.Error())
	for _, e := range entries {
		l.misfits[e.Key] = misfit{kept: l.inForce(e.Key), err: err}
	}
}
