package simulate

import (
	"math"
	"time"

	"weir/gateway/policy"
	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/penalty"
)

// rules is what a replay remembers for the policies with `penalty` or `distinct`. It follows policy.Bill.
type rules struct {
	penalties penalty.Table
	byLimit   []limitRules
}

// limitRules are the rules of one policy.Limit. Each is nil if the policy lacks it.
type limitRules struct {
	penalty *penalty.Rule
	marks   *limiter.Limiter // It has a limit of 1 for each value that is counted.
}

func newRules(limits []policy.Limit, epoch int64) (*rules, error) {
	rs := &rules{byLimit: make([]limitRules, len(limits))}
	rs.penalties.SetMaxBytes(math.MaxInt64)
	for i, l := range limits {
		if l.Penalty != nil {
			rs.byLimit[i].penalty = &penalty.Rule{Names: []string{l.Policy}, For: l.Penalty.For, Max: l.Penalty.Longest()}
		}
		if l.Distinct == "" {
			continue
		}
		once := l.Spec
		once.Rate.N, once.Rate.Burst = 1, 1
		marks, err := limiter.New(l.Policy, once, limiter.Options{MaxBytes: bucketBytes, Epoch: epoch})
		if err != nil {
			return nil, err
		}
		rs.byLimit[i].marks = marks
	}
	return rs, nil
}

// penaltyTime converts a replay's time, which starts at 0.
func penaltyTime(now mono.Time) penalty.Time { return penalty.Time(1).Add(time.Duration(now)) }

func (rs *rules) isPenalized(s *policy.Step, now mono.Time) bool {
	rule := rs.byLimit[s.Limit].penalty
	if rule == nil || s.Exempt {
		return false
	}
	_, isActive := rs.penalties.Active(rule, penalty.Key(s.Key), penaltyTime(now))
	return isActive
}

// penalize follows a step's refusal.
func (rs *rules) penalize(s *policy.Step, d limiter.Decision, now mono.Time) {
	if rule := rs.byLimit[s.Limit].penalty; rule != nil && d.Retry != limiter.Soon && d.Retry != limiter.Never {
		rs.penalties.Impose(rule, penalty.Offense{Key: penalty.Key(s.Key), Retry: max(0, d.Retry)}, penaltyTime(now))
	}
}

// isCounted reports whether a step's value is counted already, so that it is free.
func (rs *rules) isCounted(s *policy.Step, now mono.Time) bool {
	marks := rs.byLimit[s.Limit].marks
	return marks != nil && !marks.Peek(s.Value, 1, now).OK
}

// admit follows the admission of step i of a charge. It returns a probe, and marks a value unless the response decides on that.
func (rs *rules) admit(c *limiter.Charge, i int, s *policy.Step, now mono.Time) {
	switch {
	case s.Probes:
		c.Correct(i, 0, now)
	case !s.Settles && rs.byLimit[s.Limit].marks != nil:
		c.Correct(i, rs.settled(s, now), now)
	}
}

// settled returns what an admitted step costs in the end, and marks its value if that counts.
func (rs *rules) settled(s *policy.Step, now mono.Time) int64 {
	marks := rs.byLimit[s.Limit].marks
	switch {
	case marks == nil:
		return s.Settled
	case s.Settled > 0 && marks.Take(s.Value, 1, now).OK:
		return 1
	}
	return 0
}
