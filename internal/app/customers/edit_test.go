package customers

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/admin/api"
	"weir/internal/customer"
	"weir/internal/telemetry/event"
)

const (
	create     = "POST " + customersPath
	changeAcme = "PATCH " + customersPath + "/acme"
	deleteAcme = "DELETE " + customersPath + "/acme"
)

func TestRefusedEditsOfCustomers(t *testing.T) {
	f := withAcme(t)
	for _, c := range []struct {
		line, body string
		status     int
		message    string
	}{
		{create, `{"name":"acme"}`, 409, "already exists"},
		{create, `{"name":"listed"}`, 409, "configuration file"},
		{create, `{"name":""}`, 422, "name:"},
		{create, `{"name":"new","plan":"gold"}`, 422, "use one of free, pro"},
		{"PATCH " + customersPath + "/nobody", `{}`, 404, "no customer"},
		{"PATCH " + customersPath + "/nobody", `{"suspended":true}`, 404, "weir block customer="},
		{"PATCH " + customersPath + "/listed", `{"suspended":true}`, 409, "configuration file"},
		{"DELETE " + customersPath + "/nobody", "", 404, "no customer"},
		{"DELETE " + customersPath + "/listed", "", 409, "configuration file"},
		{changeAcme, `{"plan":"pro","limits":{"other":{"limit":1}}}`, 422, "no policy"},
		{changeAcme, `{"limits":{"other":null}}`, 422, "no policy"},
		{changeAcme, `{"limits":{"rate":{}}}`, 422, "has no limit"},
		{changeAcme, `{"limits":{"rate":{"limit":-2}}}`, 422, "a number from 0"},
		{changeAcme, `{"limits":{"daily":{"limit":1,"burst":2}}}`, 422, "does not support burst"},
		{changeAcme, `{"limits":{"rate":{"limit":1,"until":"1999-01-01"}}}`, 422, "is in the past"},
		{changeAcme, `{"limits":{"rate":{"limit":1,"until":"0d"}}}`, 422, "greater than 0"},
		{changeAcme, `{"limits":{"rate":{"limit":1,"until":"soon"}}}`, 422, "not a valid time or duration"},
		{changeAcme + "?unchanged_since=0", `{"plan":"pro"}`, 412, ""},
	} {
		f.refuses(c.line, c.body, c.status, c.message)
	}
	f.expectEvents()
}

func TestChangeKeepsWhatItLeavesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withAcme(t)
		snapshot := f.from.Gateway.Snapshot()
		for _, c := range []struct{ query, body, want string }{
			{"?dry_run=true", `{"plan":"pro"}`, "free false"},
			{"", `{"limits":{"rate":{"limit":5},"daily":{"limit":-1}}}`, "free false daily=-1 rate=5"},
			{"", `{"suspended":true}`, "free true daily=-1 rate=5"},
			{"", `{"plan":"pro"}`, "pro true daily=-1 rate=5"},
			{"", `{"limits":{"daily":null}}`, "pro true rate=5"},
			{"", `{"limits":{"rate":{"limit":6,"until":"30m"}}}`, "pro true rate=6 rate=5"},
			{"", `{"suspended":false}`, "pro false rate=6 rate=5"}, // the limit that has ended stays for its event
		} {
			time.Sleep(time.Hour)
			f.send(changeAcme+c.query, c.body, 200)
			acme := f.directory.Customer("acme")
			got := fmt.Sprint(acme.Plan, " ", acme.Suspended)
			for _, l := range acme.Limits {
				got += fmt.Sprint(" ", l.Policy, "=", l.Limit)
			}
			if got != c.want {
				t.Errorf("after %s: %q, want %q", c.body, got, c.want)
			}
		}
		if history := f.directory.Customer("acme").History; len(history) != 2 || history[0].Plan != "free" {
			t.Errorf("the plans were %+v", history)
		}
		if f.from.Gateway.Snapshot() != snapshot {
			t.Error("a change of a customer compiled the configuration")
		}
	})
}

func TestDeletionRevokesTheKeysForGood(t *testing.T) {
	f := withAcme(t)
	key := f.issueKey("acme", "")
	if done := call[api.DeletedCustomer](f, deleteAcme, "", 200); done.RevokedKeys != 1 || f.directory.Customer("acme") != nil {
		t.Errorf("%+v, and the directory has %+v", done, f.directory.Customer("acme"))
	}
	f.create("acme", "pro")
	f.expectKey(key.Key, 0, customer.Revoked)
	f.expectEvents(event.KeyCreated, event.KeyRevoked, event.CustomerDeleted, event.CustomerCreated)
}

func TestDeletionThatFailsHalfWayCanBeRepeated(t *testing.T) {
	f := withAcme(t)
	f.send(importKeys, table("acme", revokedAtOnce+1), 200)
	if body := f.interrupt(deleteAcme, ""); !strings.Contains(body, "1000 keys were revoked before the error") {
		t.Errorf("the response is %s", body)
	}
	if done := call[api.DeletedCustomer](f, deleteAcme, "", 200); done.RevokedKeys != 1 {
		t.Errorf("the repetition: %+v", done)
	}
}

func TestOnlyAForgottenPlanWarns(t *testing.T) {
	f := withAcme(t)
	expectWarning(t, call[api.Customer](f, "POST "+customersPath, `{"name":"beta"}`, 201).Warnings, withoutPlan)
	for _, body := range []string{`{"plan":"pro","from":""}`, `{"plan":""}`, `{"suspended":true}`} {
		expectNoWarning(t, call[api.Customer](f, changeAcme, body, 200).Warnings)
	}
	expectNoWarning(t, f.issueKey("acme", "").Warnings)
}

func TestLimitKeepsTheNameThatAllGatewaysKnow(t *testing.T) {
	f := startWith(t, strings.Replace(file(""), "name: daily,", "name: daily, former_names: [calls],", 1))
	had := []customer.Limit{{Policy: "calls", Limit: 40}}
	var raise map[string]*api.LimitChange
	must(t, json.Unmarshal([]byte(`{"daily": {"limit": 60}}`), &raise))
	for want, changes := range map[int64]map[string]*api.LimitChange{40: nil, 60: raise} {
		got, err := f.allowances.withLimits(had, changes, time.Now())
		if err != nil || len(got) != 1 || got[0].Policy != "calls" || got[0].Limit != want {
			t.Errorf("got %v and %v, want calls=%d", got, err, want)
		}
	}
	if got, err := f.allowances.withLimits(had, map[string]*api.LimitChange{"daily": nil}, time.Now()); err != nil || len(got) > 0 {
		t.Errorf("after its removal, got %v and %v", got, err)
	}
}
