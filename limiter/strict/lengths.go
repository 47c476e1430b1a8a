package strict

import "weir/limiter"

// lengthsSuffix turns a count's key into the key that holds a copy of the count for each window length in use.
const lengthsSuffix = ":lengths"

// hasLengths reports whether gateways can share the policy's keys while they disagree about its window.
func (p *Policy) hasLengths() bool { return p.kind != 'c' && p.spec.Algorithm != limiter.Quota }

// readsLengths reports whether the script gets the key of the step's lengths. That key is usually missing, so it is left out
// while a cluster moves the slot.
func (s *step) readsLengths() bool { return s.Policy.hasLengths() && !s.alone }
