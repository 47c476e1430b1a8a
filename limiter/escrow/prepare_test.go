package escrow

import (
	"testing"
	"time"
)

func TestPreparedRoomSavesTheWaitAndKeepsNoPeerOut(t *testing.T) {
	for _, atPeer := range []bool{false, true} {
		w := newWorld(1, Use{Kind: Fixed, Shared: true, Limit: 1}, t.Fatalf)
		here, peer := w.start("", nil), w.start("", nil)
		w.run(time.Second)
		key := Key{Lo: 1}
		var prepared *Waiter
		w.at(here, 0, func() { prepared = here.table.Prepare(w.ask(here, key, 1)) })
		w.run(300 * time.Millisecond)
		if !closed(prepared.Done) {
			t.Fatal("the round has not ended")
		}
		first, second := here, peer
		if atPeer {
			first, second = peer, here
		}
		if out, waited := w.spend(first, key, 1); out.Outcome != Granted || waited != atPeer {
			t.Errorf("at the peer %v: outcome %v, waited %v", atPeer, out.Outcome, waited)
		}
		if out, _ := w.spend(second, key, 1); out.Outcome == Granted {
			t.Errorf("at the peer %v: the only unit was granted twice", atPeer)
		}
		here.table.Cancel(prepared)
	}
}
