package customers

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/admin/api"
	"weir/internal/control/stored"
)

// expectPlan checks the plan that the request path gives a customer, after some time from now.
func (f *fixture) expectPlan(name string, after time.Duration, want string) {
	f.t.Helper()
	if got := f.directory.Customer(name).At(time.Now().Add(after)).Plan; got != want {
		f.t.Errorf("after %v, %s has the plan %q, want %q", after, name, got, want)
	}
}

func TestChangeOfPlanDatedAhead(t *testing.T) {
	f := withAcme(t)
	const change = "PATCH " + customersPath + "/acme"
	f.refuses(change, `{"from":"1h"}`, 422, "specify a plan as well")
	f.refuses(change, `{"plan":"pro","from":"2001-01-01"}`, 422, "is in the past")
	f.refuses(change, `{"plan":"pro","from":"never"}`, 422, "is not a date")
	f.refuses("POST "+customersPath, `{"name":"new","plan":"pro","from":"1h"}`, 422, "create the customer first")

	f.send(change, `{"plan":"pro","from":"1h"}`, 200)
	expectNoWarning(t, call[api.Customer](f, change, `{"plan":"free"}`, 200).Warnings)
	f.expectPlan("acme", 2*time.Hour, "free")

	from := call[api.Customer](f, change, `{"plan":"pro","from":"1h"}`, 200).Next.From
	f.send(change, `{"suspended":true}`, 200)
	if next := f.directory.Advance(from.Add(-1)); !next.Equal(from) || f.directory.Customer("acme").Plan != "free" {
		t.Errorf("just before %v, the next change is at %v, and the customer is %+v", from, next, f.directory.Customer("acme"))
	}
	f.directory.Advance(from)
	if plans := f.directory.Plans(); plans["pro"] != 1 {
		t.Errorf("the plans are %v", plans)
	}
	due, _ := stored.DueChanges(f.store.State(), from.Add(time.Hour), 10)
	c, _ := stored.DecodeCustomer(due[stored.CustomerPrefix+"acme"])
	if c.Plan() != "pro" || c.Next != nil || !c.History[1].From.Equal(from) {
		t.Errorf("the store gets %+v", c)
	}
}

func TestMoveCustomers(t *testing.T) {
	f := withAcme(t)
	const move = "POST /api/v1/plans/free/move"
	for i := range movedAtOnce {
		f.create(fmt.Sprint("c", i), "free")
	}
	f.create("returning", "pro")
	f.send("PATCH "+customersPath+"/returning", `{"plan":"free","from":"5h"}`, 200)
	f.send("PATCH "+customersPath+"/acme", `{"plan":"","from":"5h"}`, 200)
	f.refuses(move, `{"to":"gold"}`, 422, "no plan")
	f.refuses(move, `{}`, 422, "specify a different plan")
	f.refuses("POST /api/v1/plans/fre/move", `{"to":"pro"}`, 422, "no plan")

	done := call[api.MovedCustomers](f, move, `{"to":"pro","from":"1h"}`, 200)
	expectWarning(t, done.Warnings, "previously scheduled plan change: acme")
	expectWarning(t, done.Warnings, "move them there: listed")
	f.expectPlan("c99", 0, "free")
	f.expectPlan("c99", 2*time.Hour, "pro")
	f.expectPlan("returning", 6*time.Hour, "pro")
	for _, want := range []int{movedAtOnce + 1, 0} {
		if done := call[api.MovedCustomers](f, move, `{"to":"pro"}`, 200); done.Moved != want {
			t.Errorf("%d customers were moved, want %d", done.Moved, want)
		}
	}
	f.expectPlan("acme", 0, "pro")
	f.expectPlan("acme", 6*time.Hour, "")
}

func TestDetailsAreMerged(t *testing.T) {
	f := withAcme(t)
	const change = "PATCH " + customersPath + "/acme"
	f.send(change, `{"details":{"a":"1","b":"2","c":"3"}}`, 200)
	if got := call[api.Customer](f, change, `{"details":{"a":null,"b":"","d":"4"}}`, 200).Details; fmt.Sprint(got) != "map[c:3 d:4]" {
		t.Errorf("the details are %v", got)
	}
	f.refuses(change, `{"details":{"=a":"1"}}`, 422, "not a valid detail name")
	f.refuses(change, `{"details":{"a":"\u001b"}}`, 422, "control characters")
	f.refuses(change, `{"details":{"a":"`+strings.Repeat("x", 2048)+`"}}`, 422, "the limit is 2048")
}
