package credit

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/customer"
)

func TestRequestWaitsOnlyWhileItsCustomersCountIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all pauses
		expect := func(name string, want time.Duration) {
			t.Helper()
			began := time.Now()
			if _, waited := all.enter(&customer.Customer{Name: name}); time.Since(began) != want || waited != (want > 0) {
				t.Errorf("%s waits for %v and reports %v, want %v", name, time.Since(began), waited, want)
			}
		}
		all.begin("first", []string{"acme"})
		all.begin("crashed", []string{"globex"})
		time.AfterFunc(time.Millisecond, func() { all.begin("second", []string{"acme"}) })
		time.AfterFunc(2*time.Millisecond, func() { all.end("first") })
		time.AfterFunc(5*time.Millisecond, func() { all.end("second") })
		expect("other", 0)
		expect("acme", 5*time.Millisecond)
		expect("acme", 0)
		expect("globex", maxPause-5*time.Millisecond)

		all.begin("slow", []string{"acme"})
		time.AfterFunc(maxPause/2, func() { all.begin("next", []string{"acme"}) })
		expect("acme", maxPause)
	})
}

func TestReadWaitsForTheRequestsThatAreChangingTheCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all pauses
		acme := &customer.Customer{Name: "acme", Credits: []customer.Credit{{Units: 1}}}
		leave, _ := all.enter(acme)
		time.AfterFunc(20*time.Millisecond-time.Microsecond, leave)
		all.begin("read", []string{"acme"})
		go all.enter(acme) // A paused request is not awaited.
		began := time.Now()
		all.drain(t.Context(), []string{"globex", "acme"})
		if took := time.Since(began); took != 20*time.Millisecond {
			t.Errorf("the read begins after %v", took)
		}
		all.end("read")
	})
}

func TestRequestAllocatesNothingWithoutAPause(t *testing.T) {
	var all pauses
	for _, c := range []*customer.Customer{{Name: "acme"}, {Name: "globex", Credits: []customer.Credit{{Units: 1}}}} {
		request := func() {
			leave, _ := all.enter(c)
			leave()
		}
		if n := testing.AllocsPerRun(100, request); n > 0 {
			t.Errorf("a request of %s allocates %v times", c.Name, n)
		}
	}
}
