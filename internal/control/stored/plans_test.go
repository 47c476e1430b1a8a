package stored

import (
	"testing"
	"time"
)

func TestScheduledChangeCanBeUndoneOnceItIsDue(t *testing.T) {
	w := newWorld(t)
	w.put("acme", Customer{}.WithPlan("free", w.now).WithNext("gold", w.now.Add(time.Hour)))
	w.now = w.now.Add(2 * time.Hour)
	due, _ := DueChanges(w.store.State(), w.now, 1)
	w.commit(ScheduleAction, due)
	undone, err := Undo(w.store.State(), w.store.State().History()[1:], Revive{}, w.now)
	if err != nil {
		t.Fatal(err)
	}
	w.commit("revert", undone.Values)
	if c := w.customer("acme"); c.Plan() != "free" || c.Next != nil || c.History[1].Undone != w.now.Unix() {
		t.Errorf("the customer is %+v", c)
	}
}
