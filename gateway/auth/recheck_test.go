package auth

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/request"
	"weir/internal/customer"
)

// holds checks a request again, as the gateway does with that of an open stream.
func (f *fixture) holds(r *request.Request) bool {
	f.set.FollowFiles()
	r.Rules = f.rules
	r.Credentials.Scopes = nil
	return f.set.Holds(r, f.route)
}

// TestHoldsAfterAReload admits a request under one auth, and checks it again under another.
func TestHoldsAfterAReload(t *testing.T) {
	const key = "X-Api-Key: used"
	token := bearer(ownSecret, claims{"sub": "ann", "scope": "read", "role": "ops"})
	changed := func(from, to string) string { return strings.Replace(issuers, from, to, 1) }
	for _, c := range []struct {
		name, field, before, after, issuers string
		want                                bool
	}{
		{"key", key, "[key]", "[key, jwt]", issuers, true},
		{"keys are no longer accepted", key, "[key]", "[jwt]", issuers, false},
		{"the key lacks a new scope", key, "[key]", "[key], scopes: [read]", issuers, false},
		{"token", token, "[jwt]", "[jwt], scopes: [read], jwt: {issuers: [own]}", issuers, true},
		{"tokens are no longer accepted", token, "[jwt]", "[key]", issuers, false},
		{"the token lacks a new scope", token, "[jwt]", "[jwt], scopes: [write], jwt: {issuers: [own]}", issuers, false},
		{"the token lacks a new claim", token, "[jwt]", "[jwt], jwt: {issuers: [own], claims: [{name: role, values: [boss]}]}", issuers, false},
		{"the route drops the issuer", token, "[jwt]", "[jwt], jwt: {issuers: [partner]}", issuers, false},
		{"unknown customers are denied", token, "[jwt]", "[jwt], unknown_customer: deny", issuers, false},
		{"the issuer is renamed", token, "[jwt]", "[jwt]", changed("name: own", "name: ours"), true},
		{"the secret is replaced", token, "[jwt]", "[jwt]", changed(ownSecret, ownSecret+"2"), false},
		{"the audience changes", token, "[jwt]", "[jwt]", changed("audience: api", "audience: other"), false},
		{"password", login("ann", "right"), "[basic]", "[basic, key]", issuers, true},
		{"passwords are no longer accepted", login("ann", "right"), "[basic]", "[key]", issuers, false},
		{"anonymous", "", "[key], optional: true", "[jwt], optional: true", issuers, true},
		{"the proof is no longer optional", "", "[key], optional: true", "[key]", issuers, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := fixtureWith(t, "require: "+c.before, issuers)
			r := f.get(c.field)
			if v := f.route.ProveAt(r, Entrance{}); v.Refuses() || !f.holds(r) {
				t.Fatalf("the request does not pass before the reload: %+v", v)
			}
			must(t, f.reload("require: "+c.after, c.issuers))
			if got := f.holds(r); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestHoldsUntilTheProofExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fixtureWith(t, "require: [jwt]", issuers)
		field := bearer(ownSecret, nil)
		byToken := f.get(field)
		f.expect(byToken, "pass acme/pro")
		lasting := f.get(bearer(ownSecret, claims{"exp": nil}))
		f.expect(lasting, "pass acme/pro")

		f.route.certificate = true
		f.route.conf.MTLS.Customer = "cn"
		byCertificate := f.get()
		byCertificate.Conn.ClientCert = &x509.Certificate{Subject: pkix.Name{CommonName: "ann"}, NotAfter: time.Now().Add(time.Hour)}
		f.expect(byCertificate, "pass ann/")

		for _, step := range []struct {
			after              time.Duration
			token, certificate bool
		}{{time.Hour, true, true}, {29 * time.Second, true, false}, {time.Second, false, false}} {
			time.Sleep(step.after)
			passes := !f.route.ProveAt(f.get(field), Entrance{}).Refuses()
			if f.holds(byToken) != step.token || passes != step.token || f.holds(byCertificate) != step.certificate || !f.holds(lasting) {
				t.Errorf("%+v does not hold", step)
			}
		}
		if f.set.Holds(byToken, nil) {
			t.Error("an expired token holds after its route has lost its auth")
		}
	})
}

func TestHoldsUntilASpareTokenExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fixtureWith(t, "require: [key, jwt]", issuers)
		both, keyAlone := f.get("X-Api-Key: used", bearer(ownSecret, nil)), f.get("X-Api-Key: used")
		if f.route.ProveAt(both, Entrance{}).Refuses() || f.route.ProveAt(keyAlone, Entrance{}).Refuses() || both.Caller.Proof != request.ByKey {
			t.Fatal("the key does not admit both requests")
		}
		time.Sleep(time.Hour)
		if !f.holds(both) {
			t.Error("the request does not hold while its token is valid")
		}
		time.Sleep(time.Minute)
		if f.holds(both) || !f.holds(keyAlone) {
			t.Error("only the request with the expired token must lose its right")
		}
	})
}

func TestHoldsWhileThePasswordStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fixtureWith(t, "require: [basic]")
		ann, bob := f.get(login("ann", "right")), f.get(login("bob", "right"))
		f.expect(ann, "pass ann/")
		f.expect(bob, "pass bob/")

		f.editUsers(func(text string) string { return strings.Replace(text, "bob:", "cleo:", 1) })
		if !f.holds(ann) || f.holds(bob) {
			t.Error("only the removed user must lose its right")
		}
		f.writeUsers("next", "ann")
		time.Sleep(time.Minute)
		if f.holds(ann) {
			t.Error("the previous password holds")
		}
	})
}

func TestHoldsFollowsTheCustomer(t *testing.T) {
	f := fixtureWith(t, "require: [jwt], default_plan: free", issuers)
	open := func() *request.Request {
		r := f.get(bearer(ownSecret, claims{"sub": "bolt"}))
		f.expect(r, "pass bolt/free")
		return r
	}
	moved, suspended := open(), open()
	f.customers.PutCustomer(&customer.Customer{Name: "bolt", Plan: "pro"})
	if !f.holds(moved) || moved.Caller.Plan != "pro" {
		t.Errorf("the caller is %+v, want the plan pro", moved.Caller)
	}
	f.customers.PutCustomer(&customer.Customer{Name: "bolt", Suspended: true})
	if f.holds(suspended) {
		t.Error("a suspended customer holds")
	}
	f.customers.PutCustomer(&customer.Customer{Name: "bolt", Deleted: true})
	if f.holds(moved) {
		t.Error("a deleted customer holds")
	}
}
