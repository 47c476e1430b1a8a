package bandwidth

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/internal/base/mono"
)

// Interval is the time between two calls of Node.Step.
const Interval = 100 * time.Millisecond

const (
	flowsPerStep = 512 // the number of flows that the rules in use may report in one step, in equal parts
	flowsPerRule = 8   // the smallest of these parts
	maxUnknown   = 32  // the number of unknown rules that are answered at a time
	answerEvery  = 4   // in steps; often enough that the answer doesn't expire
)

// Node is one gateway's end of the protocol. The zero value is ready, and it is safe for concurrent use.
type Node struct {
	mu       sync.Mutex
	rules    map[uint64]*Rule // replaced, never changed
	links    []*link          // those of the rules; likewise
	unknown  []uint64         // rules that other gateways share and this one doesn't
	sequence uint32
	sending  int // the number of rules that reported in the last step

	needed chan struct{} // closed when steps are needed again; nil unless Idle has returned it
}

// Idle returns nil if the node needs its steps. Otherwise it returns a channel that is closed when it does.
func (n *Node) Idle() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.rules) > 0 || len(n.unknown) > 0 {
		return nil
	}
	if n.needed == nil {
		n.needed = make(chan struct{})
	}
	return n.needed
}

func (n *Node) wakeLocked() {
	if n.needed != nil {
		close(n.needed)
		n.needed = nil
	}
}

// Install sets the shared rules and their overrides, and returns them by ID.
// An ID must be the same on all gateways. A rule that stays keeps its flows.
// The flows of a rule that is removed no longer wait. The caller must not change the result.
func (n *Node) Install(limits map[uint64]Limits, now mono.Time) map[uint64]*Rule {
	n.mu.Lock()
	defer n.mu.Unlock()
	rules := make(map[uint64]*Rule, len(limits))
	members := map[*link][]*Rule{}
	for _, r := range n.rules {
		members[r.link] = nil
	}
	// A rule comes before its overrides.
	for _, id := range slices.SortedFunc(maps.Keys(limits), func(a, b uint64) int {
		return cmp.Or(cmp.Compare(limits[a].Parent, limits[b].Parent), cmp.Compare(a, b))
	}) {
		r := n.rules[id]
		if r == nil {
			r = &Rule{link: &link{stepped: now, kept: 1, keptUntil: now}, id: id, flows: map[uint64]*Flow{}}
			if parent := limits[id].Parent; parent != 0 {
				r.link = rules[parent].link
			}
		}
		rules[id] = r
		members[r.link] = append(members[r.link], r)
	}
	for l, all := range members {
		l.configure(all, limits)
	}
	n.links = nil
	for _, id := range slices.Sorted(maps.Keys(rules)) {
		if limits[id].Parent == 0 {
			n.links = append(n.links, rules[id].link)
		}
	}
	n.rules = rules
	n.unknown = nil
	n.wakeLocked()
	return rules
}

// Step gives all flows new rates, and returns the frames to broadcast in the name of this gateway. An idle fleet has none.
func (n *Node) Step(name string, now mono.Time) (frames [][]byte) {
	n.mu.Lock()
	links := n.links
	room := max(flowsPerStep/max(n.sending, 1), flowsPerRule)
	n.mu.Unlock()

	var sections []section
	for _, l := range links {
		sections = append(sections, l.step(room, now)...)
	}
	sequence, unknown := n.endStep(len(sections))
	for _, id := range unknown {
		sections = append(sections, section{rule: id})
	}
	return encode(name, sequence, sections)
}

// endStep notes how many rules have reported. It returns the step's sequence number, and the unknown rules to answer.
func (n *Node) endStep(sending int) (sequence uint32, unknown []uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sequence++
	n.sending = sending
	if n.sequence%answerEvery == 0 {
		unknown = n.unknown
		n.unknown = nil
	}
	return n.sequence, unknown
}

// Receive takes in a frame from another gateway. A frame that causes an error has no effect.
func (n *Node) Receive(b []byte, now mono.Time) error {
	f, err := decode(b)
	if err != nil {
		return err
	}
	for i := range f.sections {
		s := &f.sections[i]
		if r := n.ruleOf(s); r != nil {
			r.hear(f.sender, f.sequence, s, now)
		}
	}
	return nil
}

// ruleOf returns the rule that s reports on. If this gateway doesn't share it, ruleOf notes that for an answer and returns nil.
func (n *Node) ruleOf(s *section) *Rule {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.rules[s.rule]
	needsAnswer := r == nil && s.used > 0
	if needsAnswer && len(n.unknown) < maxUnknown && !slices.Contains(n.unknown, s.rule) {
		n.unknown = append(n.unknown, s.rule)
		n.wakeLocked()
	}
	return r
}
