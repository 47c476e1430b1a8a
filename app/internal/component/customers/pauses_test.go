package customers

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestWaitsOnlyWhileItsCustomersCountIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all pauses
		expect := func(name string, want time.Duration) {
			t.Helper()
			began := time.Now()
			if waited := all.wait(name); time.Since(began) != want || waited != (want > 0) {
				t.Errorf("%s waits for %v and reports %v, want %v", name, time.Since(began), waited, want)
			}
		}
		all.begin("first", []string{"acme"})
		all.begin("second", []string{"acme"})
		all.begin("crashed", []string{"globex"})
		time.AfterFunc(2*time.Millisecond, func() { all.end("first") })
		time.AfterFunc(5*time.Millisecond, func() { all.end("second") })
		expect("other", 0)
		expect("acme", 5*time.Millisecond)
		expect("acme", 0)
		expect("globex", maxPause-5*time.Millisecond)
	})
}
