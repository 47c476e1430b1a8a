package limiter

import (
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/keyowner"
)

func TestUnitsOfAWaitingChargeCauseNoFinalRefusal(t *testing.T) {
	pair := newCountPair(t)
	node := pair["a"]
	daily := Spec{Algorithm: Quota, Rate: Rate{N: 1}, Calendar: Calendar{Period: "day"}}
	quota := newCountLimiter(t, node.Node, 3, daily, false)

	var c Charge
	c.Add(quota, key(1), 1)
	c.Add(node.seats, key(1), 1)
	if stoppedAt := c.Take(0); stoppedAt != 1 || c.Waiting() == nil {
		t.Fatalf("Take stopped at step %d (waiting: %v), want a wait at step 1", stoppedAt, c.Waiting() != nil)
	}
	if d := quota.Take(key(1), 1, 0); d.OK || d.Retry != Soon {
		t.Errorf("while a waiting charge holds the last unit, a request got %+v, want a retry after %v", d, Soon)
	}

	pair.exchange(t)
	if stoppedAt := c.Resume(0); stoppedAt != -1 {
		t.Fatalf("Resume stopped at step %d, want the charge to pass", stoppedAt)
	}
	if d := quota.Take(key(1), 1, 0); d.OK || d.Retry <= Soon {
		t.Errorf("after the charge has passed, a request got %+v, want a retry on the next day", d)
	}
}

// ownerNode is a gateway with two limits of one unit each, and a link to its only peer.
type ownerNode struct {
	*keyowner.Node
	link   *keyowner.Link
	limits [2]*Limiter
}

func newOwnerNode(t *testing.T, name, peer string, seed uint64) *ownerNode {
	n := &ownerNode{Node: NewOwners(nil, 0, seed)}
	fleet := NewFleet(FleetOptions{Self: 1, Interval: time.Second})
	for i := range n.limits {
		l, err := New("limit", Spec{Rate: Rate{N: 1, Per: time.Hour, Burst: 1}}, Options{Fleet: fleet, Share: uint64(i)})
		if err != nil {
			t.Fatal(err)
		}
		if err := l.UseOwners(n.Node, false, 0); err != nil {
			t.Fatal(err)
		}
		n.limits[i] = l
	}
	n.Join(name, []string{peer}, 0)
	n.link = n.Connect(peer, 0)
	return n
}

func (n *ownerNode) sendTo(t *testing.T, peer *ownerNode, now mono.Time) {
	n.Step(now)
	if message := n.Flush(n.link, nil, now); message != nil {
		if err := peer.Receive(peer.link, message, now); err != nil {
			t.Fatal(err)
		}
	}
}

// contest is two gateways and a key whose unit of the first limit is held tentatively at its owner.
type contest struct {
	asker, owner *ownerNode
	key          Key
	now          mono.Time
}

func newContest(t *testing.T) *contest {
	s := &contest{asker: newOwnerNode(t, "a", "b", 1), owner: newOwnerNode(t, "b", "a", 2)}
	s.exchange(t)
	first, second := s.owner.limits[0].owned.Load(), s.owner.limits[1].owned.Load()
	for k := range uint64(100) {
		s.key = Key{Lo: k}
		if r, _ := second.request(s.key, nil, 1, s.now); second.table.NeedsPeer(&r) {
			continue
		}
		r, _ := first.request(s.key, nil, 1, s.now)
		r.Tentative = true
		if d, _, decided := first.table.Try(&r); decided && d.OK {
			return s
		}
	}
	t.Fatal("the owner granted none of 100 keys, want at least one")
	return nil
}

// exchange carries messages for 50 ms of virtual time.
func (s *contest) exchange(t *testing.T) {
	for range 50 {
		s.now = s.now.Add(time.Millisecond)
		s.asker.sendTo(t, s.owner, s.now)
		s.owner.sendTo(t, s.asker, s.now)
	}
}

// askBoth returns a charge for both limits whose calls have been answered. The owner has turned the first step away.
func (s *contest) askBoth(t *testing.T) *Charge {
	c := new(Charge)
	for _, l := range s.asker.limits {
		c.Add(l, s.key, 1)
	}
	c.Take(s.now)
	if c.steps[1].call == nil {
		t.Fatal("Take sent no call for the second step, want it sent ahead")
	}
	s.exchange(t)
	return c
}

// If the charge kept its later units, it could wait for a request that waits for them.
func TestAContestedChargeWaitsWithoutItsLaterUnits(t *testing.T) {
	s := newContest(t)
	c := s.askBoth(t)
	if stoppedAt := c.Resume(s.now); stoppedAt != 0 || c.Waiting() == nil {
		t.Fatalf("Resume stopped at step %d (waiting: %v), want a wait at step 0", stoppedAt, c.Waiting() != nil)
	}
	s.exchange(t)
	if d := s.owner.limits[1].Peek(s.key, 1, s.now); !d.OK {
		t.Errorf("while the charge waits for the first limit, the second stands at %+v, want its unit free", d)
	}
}

func TestAContestedChargeDoesNotWaitIfALaterLimitIsFlooded(t *testing.T) {
	s := newContest(t)
	for range 10 {
		s.owner.limits[1].Take(s.key, 1, s.now)
	}
	c := s.askBoth(t)
	if stoppedAt := c.Resume(s.now); stoppedAt != 1 || c.Waiting() != nil {
		t.Errorf("Resume stopped at step %d (waiting: %v), want a refusal by step 1", stoppedAt, c.Waiting() != nil)
	}
}
