package customers

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/admin/api"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

// runFor lets the background work run for a time. Call it in a synctest bubble.
func (f *fixture) runFor(d time.Duration) {
	ctx, cancel := context.WithTimeout(f.t.Context(), d)
	defer cancel()
	f.Run(ctx)
}

func TestRestartKeepsKeysAndTheirLastUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		f := start(t, dir)
		key := f.issueKey("listed", "")
		f.directory.Verify(key.Key, time.Now())
		f.stop()

		f = start(t, dir)
		f.expectKey(key.Key, 0, customer.Valid)
		if f.directory.LastUse(key.ID).IsZero() || f.Warnings() != nil || f.Doubt(time.Now()) != "" {
			t.Errorf("last use %v, warnings %q", f.directory.LastUse(key.ID), f.Warnings())
		}
		f.expectEvents()
	})
}

func TestLostStoreIsNotTakenForAnEmptyOne(t *testing.T) {
	for name, lose := range map[string]func(string) error{
		"missing": os.Remove,
		"damaged": func(path string) error { return os.WriteFile(path, []byte(strings.Repeat("damaged", 4096)), 0o600) },
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			f := start(t, dir)
			f.create("acme", "free")
			f.runFor(time.Second)
			f.stop()
			must(t, lose(filepath.Join(dir, "control.db")))

			f = start(t, dir)
			if f.Unready() == "" || f.Doubt(time.Now()) == "" || !f.directory.Incomplete() {
				t.Errorf("%s: the gateway is ready, or does not doubt its customers", name)
			}
			expectWarning(t, f.Warnings(), "not ready")
			f.refuses("GET "+customersPath, "", 503, "")
			f.refuses(create, `{"name":"beta"}`, 503, "")
		})
	}
}

func TestOlderCopyOfTheStoreIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		path := filepath.Join(dir, "control.db")
		f := start(t, dir)
		key := f.issueKey("listed", "")
		f.stop()
		older, err := os.ReadFile(path)
		must(t, err)

		f = start(t, dir)
		f.send(revoke(key.ID), "", 200)
		f.stop()
		must(t, os.WriteFile(path, older, 0o600))

		f = start(t, dir)
		f.runFor(time.Second)
		expectWarning(t, f.Warnings(), "control.db is out of date")
	})
}

func TestUnusableEntriesAreReported(t *testing.T) {
	f := start(t, "")
	entry := stored.Customer{Limits: []customer.Limit{{Policy: "former", Limit: 1}}}.WithPlan("free", time.Now()).Encode()
	_, err := f.store.Change(t.Context(), control.Commit{}, func(*control.State) (values, error) {
		return values{stored.CustomerPrefix + "acme": entry, stored.CustomerPrefix + "listed": entry, stored.CustomerPrefix + "broken": "{"}, nil
	})
	must(t, err)
	f.Follow()
	expectWarning(t, f.Warnings(), "ignoring unreadable stored entries")

	// The other entries need no action, and the advice works.
	f.create("broken", "free")
	if got := f.Warnings(); got != nil {
		t.Errorf("the warnings are still %q", got)
	}
	expectWarning(t, call[api.Customer](f, changeAcme, `{"plan":"pro"}`, 200).Warnings, "a custom limit has no effect")
	f.send(changeAcme, `{"limits":{"former":null}}`, 200)
	f.send("DELETE "+customersPath+"/listed", "", 200)
	f.expectKey(fileKey, 0, customer.Valid)
}

func TestReloadWarnsOfCustomLimitsThatLoseTheirPolicy(t *testing.T) {
	f := withAcme(t)
	name := f.conf().Policies[0].Name
	f.send(changeAcme, `{"limits":{"`+name+`":{"limit":7}}}`, 200)
	next := parse(t, file(""))
	next.Policies[0].Name = "renamed"
	change, err := f.Prepare(next)
	must(t, err)
	expectWarning(t, []string{change.Warnings.Error()}, "there is no policy "+name+", so the custom limits of acme have no effect")

	next.Policies[0].FormerNames = []string{name}
	change, err = f.Prepare(next)
	must(t, err)
	if change.Warnings != nil {
		t.Errorf("with former_names, the warnings are %q", change.Warnings)
	}
}

func TestReloadWarnsOfAPlanInUse(t *testing.T) {
	f := withAcme(t)
	for body, want := range map[string]string{
		`{"plan":"pro"}`:              `the plan "pro" is not in the configuration file, so requests from 1 customer (acme) get 403`,
		`{"plan":"pro","from":"30d"}`: `the plan "pro" is scheduled for acme but is not in`,
	} {
		f.send("PATCH "+customersPath+"/acme", `{"plan":"free"}`, 200)
		f.send("PATCH "+customersPath+"/acme", body, 200)
		change, err := f.Prepare(parse(t, strings.Replace(file(""), ", {name: pro}", "", 1)))
		must(t, err)
		if len(change.Warnings) != 1 || !strings.Contains(change.Warnings[0].Message, want) {
			t.Errorf("%s: %v", body, change.Warnings)
		}
	}
}

func TestReloadWarnsOfALoginThatOutlastsItsCustomer(t *testing.T) {
	f := start(t, "")
	for _, c := range []struct {
		proof, unknownCustomer string
		warns                  bool
	}{{"key", "allow", false}, {"jwt", "allow", true}, {"jwt", "deny", false}} {
		next := parse(t, strings.Replace(file(""), "name: listed", "name: other", 1))
		next.Routes[0].Auth.Require = []string{c.proof}
		next.Routes[0].Auth.UnknownCustomer = c.unknownCustomer
		change, err := f.Prepare(next)
		must(t, err)
		if strings.Contains(change.Warnings.Error(), "(listed) can still authenticate with a token") != c.warns {
			t.Errorf("%+v: %v", c, change.Warnings)
		}
	}
}

func TestPlaceholderOfAnEarlierImportIsReported(t *testing.T) {
	f := withAcme(t)
	hash := customer.HashOf("NULL")
	_, err := f.store.Change(t.Context(), control.Commit{}, func(*control.State) (values, error) {
		return values{stored.KeyPrefix + hash.ID(): stored.Key{Hash: hash[:], Customer: "acme", Origin: stored.Imported}.Encode()}, nil
	})
	must(t, err)
	expectWarning(t, f.Warnings(), hash.ID()+" are placeholders")
	f.send(revoke(hash.ID()), "", 200)
	if got := f.Warnings(); got != nil {
		t.Errorf("the warnings are still %q", got)
	}
}

func TestCustomersOfAMissingPlanAreNamed(t *testing.T) {
	f := withAcme(t)
	entry := stored.Customer{}.WithPlan("former", time.Now()).Encode()
	_, err := f.store.Change(t.Context(), control.Commit{}, func(*control.State) (values, error) {
		return values{stored.CustomerPrefix + "bolt": entry, stored.CustomerPrefix + "ada": entry}, nil
	})
	must(t, err)
	f.Follow()
	expectWarning(t, []string{f.DescribeMissingPlan("former")}, `the plan "former" is not in the configuration file, so requests from 2 customers (ada, bolt)`)
}

func TestKeysThatOutlastTheirCustomerAreReportedWhenTheyWorkAgain(t *testing.T) {
	f := start(t, "")
	key := f.issueKey("listed", "")
	f.directory.SetFile(nil, nil)
	expectNoWarning(t, f.Warnings())
	change, err := f.Prepare(parse(t, file("")))
	must(t, err)
	expectWarning(t, []string{change.Warnings.Error()}, inheritedKeys+key.ID)
	f.send("POST /api/v1/api-keys/"+key.ID+"/revoke", "", 200)
	change, err = f.Prepare(parse(t, file("")))
	must(t, err)
	if change.Warnings != nil {
		t.Errorf("after the revocation: %q", change.Warnings)
	}
}
