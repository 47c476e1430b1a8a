package auth

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/customer"
)

const (
	ownSecret     = "0123456789abcdef0123456789abcdef-own"
	partnerSecret = "0123456789abcdef0123456789abcdef-partner"

	issuers = `auth: {issuers: [
  {name: own, issuer: own, audience: api, secret: ` + ownSecret + `},
  {name: partner, issuer: partner, audience: api, secret: ` + partnerSecret + `, prefix: partner-, customer: org}]}`
)

type claims = map[string]any

// bearer returns the field with a token for acme from the issuer own, after changes to its claims. A nil value removes a claim.
func bearer(secret string, changes claims) string {
	all := claims{"iss": "own", "aud": "api", "sub": "acme", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, changes)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	payload, _ := json.Marshal(all)
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(payload)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	return "Authorization: Bearer " + text + "." + encode(mac.Sum(nil))
}

func TestTokens(t *testing.T) {
	own := func(changes claims) string { return bearer(ownSecret, changes) }
	partner := bearer(partnerSecret, claims{"iss": "partner", "org": "acme"})
	const (
		needsScope = ", scopes: [write], jwt: {issuers: [own]}"
		needsRole  = ", jwt: {issuers: [own], claims: [{name: role, values: [a, b]}]}"
		badName    = "403 the caller's name is not a valid customer name"
	)
	for _, c := range []struct{ name, settings, field, want string }{
		{"valid", "", own(nil), "pass acme/pro"},
		{"missing", "", "", "401 the request requires a bearer token"},
		{"not a token", "", "Authorization: Bearer used", "401 the bearer token is not a signed JWT"},
		{"signed by the other issuer", "", bearer(partnerSecret, nil), "401"},
		{"expired", "", own(claims{"exp": time.Now().Add(-time.Hour).Unix()}), "401"},
		{"another audience", "", own(claims{"aud": "shop"}), "401"},
		{"an unknown issuer", "", own(claims{"iss": "other"}), "401 the token is from a different issuer"},
		{"the issuer's claim and prefix", "", partner, "pass partner-acme/"},
		{"an issuer of other routes", ", jwt: {issuers: [own]}", partner, "401 the token is from a different issuer"},
		{"no subject", "", own(claims{"sub": nil}), "403 the token is missing the claim sub"},
		{"the route's claim", ", jwt: {customer: org}", own(claims{"sub": "x", "org": "acme"}), "pass acme/pro"},
		{"a list of one", "", own(claims{"sub": []string{"acme"}}), "pass acme/pro"},
		{"a list of two", "", own(claims{"sub": []string{"acme", "b"}}), "403 the claim sub identifies the customer, so it must have one"},
		{"suspended", "", own(claims{"sub": "paused"}), "403 the customer is suspended"},
		{"deleted", "", own(claims{"sub": "gone"}), "403 the customer was deleted"},
		{"no customer", ", default_plan: free", own(claims{"sub": "new"}), "pass new/free"},
		{"no customer, denied", ", unknown_customer: deny", own(claims{"sub": "new"}), "403 the caller is not a known customer"},
		{"a long name", "", own(claims{"sub": strings.Repeat("a", maxName+1)}), badName},
		{"a name with a space at its end", "", own(claims{"sub": "acme "}), badName},
		{"a name with a line break", "", own(claims{"sub": "ac\nme"}), badName},
		{"the scope", needsScope, own(claims{"scope": "read write"}), "pass acme/pro"},
		{"another scope", needsScope, own(claims{"scope": "read"}), "403 the route requires the scope write"},
		{"an accepted value", needsRole, own(claims{"role": []string{"b", "c"}}), "pass acme/pro"},
		{"another value", needsRole, own(claims{"role": "c"}), "403 the token's claim role"},
		{"a required expiry", ", jwt: {claims: [{name: exp}]}", own(nil), "pass acme/pro"},
		{"no expiry where it is required", ", jwt: {claims: [{name: exp}]}", own(claims{"exp": nil}), "403 the token's claim exp"},
		{"an absent claim", ", jwt: {claims: [{name: role}]}", own(nil), "403 the token's claim role"},
		{"optional and wrong", ", optional: true", bearer(partnerSecret, nil), "401"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := fixtureWith(t, "require: [jwt]"+c.settings, issuers)
			f.customers.PutCustomer(&customer.Customer{Name: "paused", Suspended: true})
			f.customers.PutCustomer(&customer.Customer{Name: "gone", Deleted: true})
			f.expect(f.get(c.field), c.want)
			f.expect(f.get(c.field), c.want) // the verifier remembers a valid token
		})
	}
}

func TestRememberedTokenExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fixtureWith(t, "require: [jwt]", issuers)
		token := bearer(ownSecret, nil)
		f.expect(f.get(token), "pass acme/pro")
		time.Sleep(2 * time.Hour)
		f.expect(f.get(token), "401")
	})
}

func TestReloadWithAnotherSecretEndsTokens(t *testing.T) {
	f := fixtureWith(t, "require: [key, jwt]", "jwt: {secret: "+ownSecret+"}")
	token := bearer(ownSecret, nil)
	f.expect(f.get(token), "pass acme/pro")
	verifier := f.rules.Tokens
	must(t, f.reload("require: [jwt]", "jwt: {secret: "+ownSecret+"}"))
	if f.rules.Tokens != verifier {
		t.Error("a reload with the same settings replaced the verifier")
	}
	must(t, f.reload("require: [jwt]", "jwt: {secret: "+partnerSecret+"}"))
	f.expect(f.get(token), "401")
	f.expect(f.get(bearer(partnerSecret, nil)), "pass acme/pro")
}

func TestUnknownNameWaitsForTheCustomers(t *testing.T) {
	f := fixtureWith(t, "require: [key, jwt]", issuers)
	f.customers.SetIncomplete(true)
	f.expect(f.get(bearer(ownSecret, nil)), "pass acme/pro")
	f.expect(f.get(bearer(ownSecret, claims{"sub": "stored"})), "503")
}

func TestNoUnverifiedTokenPassesBesideAnotherProof(t *testing.T) {
	const key = "X-Api-Key: used"
	good, forged := bearer(ownSecret, nil), bearer("another", nil)
	for _, c := range []struct{ name, auth, key, token, want string }{
		{"a valid token", "[key, jwt]", key, good, "pass acme/pro"},
		{"a deleted customer's", "[key, jwt]", key, bearer(ownSecret, claims{"sub": "gone"}), "403"},
		{"one without the route's claim", "[key, jwt], jwt: {claims: [{name: role}]}", key, good, "403 the token's claim role"},
		{"a forged one", "[key, jwt]", key, forged, "401"},
		{"an expired one", "[key, jwt]", key, bearer(ownSecret, claims{"exp": 1}), "401"},
		{"one of an unknown issuer", "[key, jwt]", key, bearer("another", claims{"iss": "nobody"}), "401 the token is from a different issuer"},
		{"one without a signature", "[key, jwt]", key, forged[:strings.LastIndex(forged, ".")+1], "401"},
		{"after another scheme", "[key, jwt]", key, strings.Replace(forged, "Bearer", "Token", 1), "401"},
		{"after a tab", "[key, jwt]", key, strings.Replace(forged, "Bearer ", "Bearer\t", 1), "401"},
		{"an opaque value", "[key, jwt]", key, "Authorization: Bearer opaque", "pass acme/pro"},
		{"a route without tokens", "[key]", key, forged, "pass acme/pro"},
		{"an anonymous caller", "[jwt], optional: true", "", strings.Replace(forged, "Bearer", "JWT", 1), "401"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := fixtureWith(t, "require: "+c.auth, issuers)
			f.customers.PutCustomer(&customer.Customer{Name: "gone", Deleted: true})
			f.expect(f.get(c.key, c.token), c.want)
		})
	}
}

func TestTokenOfAServiceIsNotSentOn(t *testing.T) {
	f, service := withService(t, "", "", nil)
	auth := strings.Replace(service.auth(""), "[forward]", "[jwt, forward]", 1)
	foreign := bearer("another", claims{"iss": "legacy"})
	for _, keep := range []bool{false, true} {
		must(t, f.reload(fmt.Sprint(auth, ", keep_credentials: ", keep), issuers))
		r := f.getPath("/200/acme", foreign)
		f.expect(r, "pass acme/pro")
		if removed := r.Caller.UsedAuthorization; removed == keep {
			t.Errorf("keep_credentials is %v, and the token is removed: %v", keep, removed)
		}
		if v := f.route.ProveAt(f.getPath("/200/acme", foreign), Entrance{Decides: true}); v.Refuses() == keep {
			t.Errorf("keep_credentials is %v, and another proxy is told %+v", keep, v)
		}
	}
}

func TestTenantsHaveTheirOwnCustomers(t *testing.T) {
	const a, b = "aaaaaaaa-0000-0000-0000-000000000000", "bbbbbbbb-0000-0000-0000-000000000000"
	entra := func(tenants string) string {
		return `auth: {issuers: [{name: entra, issuer: "https://login.test/{tenantid}/v2.0", secret: ` + ownSecret + `, tenants: [` + tenants + `]}]}`
	}
	of := func(tenant string) string {
		return bearer(ownSecret, claims{"iss": "https://login.test/" + tenant + "/v2.0", "tid": tenant})
	}
	f := fixtureWith(t, "require: [key, jwt]", entra(a+", "+strings.ToUpper(b)))
	streamA, streamB := f.get(of(a)), f.get(of(b))
	f.expect(streamA, "pass "+a+"/acme/")
	f.expect(streamB, "pass "+b+"/acme/")
	f.customers.PutCustomer(&customer.Customer{Name: a + "/acme", Suspended: true})
	f.expect(f.get("X-Api-Key: used", of(a)), "403")
	f.expect(f.get("X-Api-Key: used", of(b)), "pass acme/pro")

	must(t, f.reload("require: [jwt], jwt: {customer: tid}", entra(a)))
	f.expect(f.get(of(a)), "pass "+a+"/")
	f.expect(f.get(of(b)), "401")
	if !f.holds(streamA) || f.holds(streamB) {
		t.Error("the stream of the removed tenant must end, and no other")
	}
}

func TestTwoEntriesForOneIssuer(t *testing.T) {
	const entries = `auth: {issuers: [
  {name: people, issuer: own, audience: api, secret: ` + ownSecret + `, customer: uid},
  {name: machines, issuer: own, audience: api, secret: ` + ownSecret + `, customer: cid, prefix: app-}]}`
	person := bearer(ownSecret, claims{"uid": "acme", "cid": "web"})
	machine := bearer(ownSecret, claims{"cid": "robot"})

	// Only the second entry remembers the person's token, as after a request to another route.
	f := fixtureWith(t, "require: [jwt], jwt: {issuers: [machines]}", entries)
	f.expect(f.get(person), "pass app-web/")
	must(t, f.reload("require: [key, jwt]", entries))
	f.customers.PutCustomer(&customer.Customer{Name: "paused", Suspended: true})
	for range 2 {
		f.expect(f.get(person), "pass acme/pro")
		f.expect(f.get(machine), "pass app-robot/")
		f.expect(f.get(bearer(ownSecret, nil)), "403 the token is missing the claim uid")
		f.expect(f.get(bearer(ownSecret, claims{"uid": "paused", "cid": "web"})), "403 the customer is suspended")
		f.expect(f.get(bearer(ownSecret, claims{"uid": []string{"a", "b"}, "cid": "web"})), "403 the claim uid")
		f.expect(f.get(bearer(partnerSecret, claims{"cid": "robot"})), "401")
	}

	stream := f.get(machine)
	f.expect(stream, "pass app-robot/")
	must(t, f.reload("require: [key, jwt]", strings.ReplaceAll(entries, "audience: api, ", ""))) // which replaces both verifiers
	if !f.holds(stream) {
		t.Error("the machine's stream has ended")
	}
	f.customers.PutCustomer(&customer.Customer{Name: "app-robot", Suspended: true})
	f.expect(f.get("X-Api-Key: used", machine), "403")
	if f.holds(stream) {
		t.Error("the suspended machine's stream goes on")
	}
}
