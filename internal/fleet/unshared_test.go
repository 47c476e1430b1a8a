package fleet

import (
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/cluster"
)

func TestOutagesMustLast(t *testing.T) {
	members := []cluster.Member{
		{Name: "b", Self: true},
		{Name: "a", Silent: time.Second},
		{Name: "c", Silent: time.Second},
		{Name: "frozen", Silent: 6 * time.Second},
		{Name: "gone", State: cluster.Left},
		{Name: "healthy"},
	}
	seen := linkStates{unlinked: []string{"a", "c", "frozen", "gone"}}
	var o outages
	expect := func(second mono.Time, seen linkStates, want ...Link) {
		t.Helper()
		if got := o.judge(members, seen, second*mono.Time(time.Second)); !slices.Equal(got, want) {
			t.Errorf("second %d: got %+v, want %+v", second, got, want)
		}
	}
	expect(1, seen)
	expect(5, seen)
	expect(6, seen,
		Link{Peer: "a", NoStream: true, Heard: true},
		Link{Peer: "c", NoStream: true, Heard: true, Inbound: true},
		Link{Peer: "frozen", NoStream: true, Inbound: true})
	expect(7, linkStates{})
	expect(8, seen)
	members[1].State = cluster.Suspect
	expect(9, linkStates{}, Link{Peer: "a", NoUDP: true})
}
