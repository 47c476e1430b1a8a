package customers

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/telemetry/event"
)

const allOptions = "?update&extend&revoke_missing"

// expectDifferences imports a table, and compares each difference's field, option and outcome.
func (f *fixture) expectDifferences(query, table string, want ...string) api.ImportedKeys {
	f.t.Helper()
	done := call[api.ImportedKeys](f, importKeys+query, table, 200)
	var got []string
	for _, d := range done.Differences {
		got = append(got, fmt.Sprint(d.Field, " ", d.Needs, " ", d.Applied))
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("the differences are %q, want %q", got, want)
	}
	return done
}

func (f *fixture) keyNamed(secret string) api.APIKey {
	f.t.Helper()
	return call[api.APIKey](f, "GET "+keysPath+"/"+idOf(secret), "", 200)
}

func TestSecondImportAppliesOnlyWhatIsAskedFor(t *testing.T) {
	const headings = "customer,plan,key,scopes,name,expires,disabled\n"
	const newer = headings + "acme,pro,a,read,new,,\nacme,,b,,,2020-01-01,\nacme,,c,,,,true\nacme,,d,,,,\n"
	f := withAcme(t)
	f.expectDifferences("", headings+"acme,,a,read write,old,,\nacme,,b,,,,\nacme,,c,,,,\nacme,,d,,,2020-01-01,\nacme,,e,,,,\n")
	generated := f.issueKey("acme", "").Key
	f.events = nil
	expect := func(query string, update, extend, missing bool) api.ImportedKeys {
		t.Helper()
		return f.expectDifferences(query, newer, fmt.Sprint("scopes update ", update), fmt.Sprint("name update ", update),
			fmt.Sprint("plan update ", update), fmt.Sprint("expires update ", update), fmt.Sprint("state update ", update),
			fmt.Sprint("expires extend ", extend), fmt.Sprint("state revoke_missing ", missing))
	}
	expectWarning(t, expect("", false, false, false).Warnings, "disabled in the table but still work: "+idOf("c"))
	expect(allOptions+"&dry_run", true, true, true)
	f.expectEvents()

	expect("?update", true, false, false)
	f.expectEvents(event.KeyChanged, event.KeyChanged, event.KeyRevoked, event.CustomerChanged)
	if k := f.keyNamed("a"); k.Name != "new" || !slices.Equal(k.Scopes, []string{"read"}) || f.directory.Customer("acme").Plan != "pro" {
		t.Errorf("the key is %+v, and the customer %+v", k, f.directory.Customer("acme"))
	}
	f.expectKey("b", 0, customer.Expired)
	f.expectKey("c", 0, customer.Revoked)
	f.expectKey("d", 0, customer.Expired)
	f.expectKey("e", 0, customer.Valid)

	f.expectDifferences(allOptions, newer, "expires extend true", "state revoke_missing true")
	f.expectKey("d", 0, customer.Valid)
	f.expectKey("e", 0, customer.Revoked)
	f.expectKey(generated, 0, customer.Valid)
	f.expectDifferences(allOptions, newer)

	// A column that the table lacks changes nothing.
	f.expectDifferences(allOptions, "customer,key\nacme,a\nacme,b\nacme,d\n")
	f.expectDifferences("?update", "customer,key,revoked_at\nacme,a,2099-01-01\nacme,d,\n", "expires update true")
	f.refuses(importKeys+allOptions, "customer,key\n", 422, "the table has no keys")
}

func TestNoImportRevivesAKey(t *testing.T) {
	const working = "customer,key,expires\nacme,revoked-key,\nacme,rotated-key,\ngone,expired-key,\n"
	f := withAcme(t)
	f.create("gone", "free")
	f.expectDifferences("?plan=free", "customer,key,expires\nacme,revoked-key,\nacme,rotated-key,\ngone,expired-key,2020-01-01\n")
	f.send("POST "+keysPath+"/"+idOf("revoked-key")+"/revoke", "", 200)
	next := call[api.IssuedKey](f, "POST "+keysPath+"/"+idOf("rotated-key")+"/rotate", "", 201)
	f.send("DELETE "+customersPath+"/gone", "", 200)

	f.expectDifferences(allOptions, working, "state  false", "expires  false", "expires  false")
	f.expectKey("revoked-key", 0, customer.Revoked)
	f.expectKey("rotated-key", 25*time.Hour, customer.Expired)
	if k := f.keyNamed("expired-key"); k.State != api.KeyExpired || f.directory.Customer("gone") != nil {
		t.Errorf("the deleted customer or its key is back: %+v", k)
	}
	done := f.expectDifferences("?update", "customer,key,disabled\nacme,rotated-key,1\n", "state update true")
	expectWarning(t, done.Warnings, "replacements still work: "+next.ID)
}

func TestDisabledKeyStaysOutAndCreatesNoCustomer(t *testing.T) {
	f := withAcme(t)
	done := f.expectImport("", "customer,plan,key,active\nleft,gold,a,f\nbeta,free,b,f\nbeta,pro,c,t\n", 3, 1, 0)
	expectWarning(t, done.Warnings, "all their rows are disabled or expired: left")
	f.expectImport(allOptions, "customer,key\nleft,a\nbeta,b\nbeta,c\n", 0, 0, 3)
	f.create("left", "free")
	f.expectKey("a", 0, customer.Revoked)
	f.expectKey("b", 0, customer.Revoked)
	f.expectKey("c", 0, customer.Valid)
	f.refuses(importKeys, "customer,key,active\nacme,d,t\nacme,d,f\n", 422, "line 2 lists the same key")
}

func TestExpiredKeyCreatesNoCustomer(t *testing.T) {
	const table = "customer,plan,key,expires,enabled\nold,pro,a,2024-01-01,t\nold,pro,b,,f\nbeta,pro,c,2024-01-01,t\nbeta,,d,2099-01-01,t\n"
	f := withAcme(t)
	done := f.expectImport("", table, 4, 1, 0)
	expectWarning(t, done.Warnings, "disabled or expired: old")
	f.expectImport(allOptions, table, 0, 0, 4)
	if old, beta := f.directory.Customer("old"), f.directory.Customer("beta"); old != nil || beta == nil || beta.Plan != "pro" {
		t.Errorf("the customers are %+v and %+v", old, beta)
	}
}

func TestPlanOfACustomerWhoseRowsAreAllDisabled(t *testing.T) {
	const headings = "customer,plan,key,enabled\n"
	f := withAcme(t)
	f.expectDifferences("", headings+"left,pro,a,t\n")
	f.expectDifferences("", headings+"left,free,a,f\n", "state update false", "plan update false")
	f.expectDifferences("?update", headings+"left,free,a,f\n", "state update true", "plan update true")

	// A plan that is gone or ambiguous is only listed, and a row that is not disabled hides it.
	f.expectDifferences("?update", headings+"left,legacy,a,f\n", "plan  false")
	f.expectDifferences("?update", headings+"left,pro,a,f\nleft,free,b,f\n", "plan  false")
	f.expectDifferences("?update", headings+"left,pro,a,f\nleft,,c,t\n")
	if plan := f.directory.Customer("left").Plan; plan != "free" {
		t.Errorf("the plan is %s, want free", plan)
	}
}

func TestImportNamesTheOtherIDOfAKey(t *testing.T) {
	const table = "customer,key\nacme,Token a\n"
	f := withAcme(t)
	f.expectImport("", fmt.Sprintf("customer,sha256\nacme,%x\n", customer.HashOf("Token a")), 1, 0, 0)
	for range 2 {
		done := f.expectDifferences("?update", table, "state  false")
		expectWarning(t, done.Warnings, idOf("Token a")+" = "+idOf("a"))
	}
	f.expectDifferences("?update", "customer,key,enabled\nacme,Token a,f\n", "state update true", "state update true")
}

// Releases stored the hash of the whole cell.
func TestKeyThatWasStoredWithItsScheme(t *testing.T) {
	f := withAcme(t)
	const rows = "customer,sha256,expires\nacme,%x,\nacme,%x,2099-01-01\n"
	f.expectImport("", fmt.Sprintf(rows, customer.HashOf("Bearer a"), customer.HashOf("Bearer b")), 2, 0, 0)
	f.send("POST "+keysPath+"/"+idOf("Bearer a")+"/revoke", "", 200)
	f.expectImport("", "customer,key\nacme,Bearer a\nacme,Bearer b\n", 1, 0, 2)
	f.expectKey("a", 0, customer.Unknown)
	if k := f.keyNamed("b"); k.State != api.KeyActive || k.Expires.Year() != 2099 {
		t.Errorf("the key without its scheme is %+v", k)
	}
}

func TestSchemeIsKeptOnlyIfNoRouteReadsAuthorization(t *testing.T) {
	for key, want := range map[string]bool{"{}": false, "{header: Authorization}": false, "{header: X-Auth}": true} {
		text := `{listeners: [{name: web, address: ":8000"}], routes: [{name: api, respond: {}, auth: {require: [key], key: ` + key + "}}]}"
		if got := readsOnlyWholeKeys(parse(t, text)); got != want {
			t.Errorf("%s: %v", key, got)
		}
	}
	if readsOnlyWholeKeys(&config.Config{}) {
		t.Error("the scheme is kept without any route")
	}
}

func TestKeyOfTheFileKeepsItsEndUnlessTheTableHasOne(t *testing.T) {
	f := withAcme(t)
	end := time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC)
	f.directory.SetFile([]*customer.Customer{{Name: "listed", Plan: "free"}}, []customer.KeySpec{
		{Hash: customer.HashOf("a"), Customer: "listed", Expires: end},
		{Hash: customer.HashOf("b"), Customer: "listed", Expires: end},
	})
	f.expectImport("", "customer,key\nlisted,a\n", 1, 0, 0)
	if k := f.keyNamed("a"); !k.Expires.Equal(end) {
		t.Errorf("the key is %+v", k)
	}
	done := f.expectDifferences("?update", "customer,plan,key,expires\nlisted,pro,b,\n", "plan  false")
	expectWarning(t, done.Warnings[:1], "easy to guess")
	expectNoWarning(t, done.Warnings[1:])
}

func TestTableRevokesAKeyOfTheFileOnlyWithUpdate(t *testing.T) {
	const disabled = "customer,key,disabled\nlisted," + fileKey + ",true\n"
	f := withAcme(t)
	done := f.expectDifferences("", disabled, "state update false")
	if done.Keys != 0 || done.Known != 1 {
		t.Errorf("the key counts as new: %+v", done)
	}
	f.expectKey(fileKey, 0, customer.Valid)
	f.expectDifferences("?update", disabled, "state update true")
	f.expectKey(fileKey, 0, customer.Revoked)
	f.expectDifferences("?update", disabled)
}

func TestKeyOfTheFileKeepsItsScopesUnlessTheTableHasSome(t *testing.T) {
	f := withAcme(t)
	var keys []customer.KeySpec
	for _, secret := range []string{"a", "Bearer b", "c"} {
		keys = append(keys, customer.KeySpec{Hash: customer.HashOf(secret), Customer: "listed", Scopes: []string{"read"}})
	}
	f.directory.SetFile([]*customer.Customer{{Name: "listed", Plan: "free"}}, keys)
	f.expectImport("", "customer,key\nlisted,a\nlisted,Bearer b\n", 2, 0, 1)
	done := f.expectImport("", "customer,key,scopes,expires\nlisted,c,write,2099-01-01\n", 1, 0, 0)
	expectWarning(t, done.Warnings[:1], "easy to guess")
	expectNoWarning(t, done.Warnings[1:])
	for secret, want := range map[string]string{"a": "read", "b": "read", "c": "write"} {
		if got := f.keyNamed(secret).Scopes; !slices.Equal(got, []string{want}) {
			t.Errorf("%s has the scopes %q, want %s", secret, got, want)
		}
	}
}

func TestAdviceToRevokeMissingKeysNamesItsReach(t *testing.T) {
	const first = "customer,key\nacme,a\n"
	f := withAcme(t)
	f.expectDifferences("", first)
	f.expectDifferences("", "customer,key\nacme,b\n")
	done := f.expectDifferences("", first, "state revoke_missing false")
	expectWarning(t, done.Warnings, "all earlier imports")
	expectWarning(t, done.Warnings, "permanently")
}
