package cost

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestReservations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all Reservations
		acme := Account{Policy: "credit", Customer: "acme"}
		expect := func(want Reserved) {
			t.Helper()
			if got := all.Of(acme); got != want || len(all.Running()) != want.Requests {
				t.Fatalf("got %+v and %v, want %+v", got, all.Running(), want)
			}
		}
		strict := &Reservation{Account: acme, Units: 9, InRedis: true}
		unestimated := &Reservation{Account: acme}
		all.Reserve(strict)
		all.Reserve(unestimated)
		expect(Reserved{Requests: 2, Running: 9})
		all.Release(strict)
		all.Release(strict)
		expect(Reserved{Requests: 1, Ended: 9})
		all.Release(unestimated)
		time.Sleep(2 * correctionLag)
		expect(Reserved{})
		if sums := all.shardOf(acme).sums; len(sums) != 0 {
			t.Errorf("an idle account takes memory: %v", sums)
		}
	})
}

func TestCustomersSeldomShareALock(t *testing.T) {
	const customers = 1000
	var all Reservations
	for i := range customers {
		all.Reserve(&Reservation{Account: Account{Policy: "credit", Customer: strconv.Itoa(i)}})
	}
	for i := range all.shards {
		if n := len(all.shards[i].running); n > customers/10 {
			t.Errorf("%d of %d customers share a lock", n, customers)
		}
	}
	if got := len(all.Running()); got != customers {
		t.Errorf("%d requests are running, want %d", got, customers)
	}
}
