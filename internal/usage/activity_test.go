package usage

import "testing"

func TestActivityMissesNoRequest(t *testing.T) {
	var a Activity
	wakes := 0
	wake := func() { wakes++ }
	before, _ := a.Idle()
	a.Enter()
	if _, idle := a.Idle(); idle {
		t.Error("it is idle during a request")
	}
	a.Leave()
	if a.OnNext(before, wake) {
		t.Error("OnNext missed a request that came after Idle")
	}
	if requests, idle := a.Idle(); !idle || !a.OnNext(requests, wake) {
		t.Error("it is not idle after the request")
	}
	a.Enter()
	a.Enter()
	if wakes != 1 {
		t.Errorf("got %d wakes, want 1", wakes)
	}
}
