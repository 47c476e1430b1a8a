package customers

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/request/blocklist"
	"weir/internal/admin/api"
	"weir/internal/customer"
	"weir/internal/telemetry/event"
)

func revoke(id string) string { return "POST " + keysPath + "/" + id + "/revoke" }
func rotate(id string) string { return "POST " + keysPath + "/" + id + "/rotate" }

func TestKeyIsShownOnceAndNeverStored(t *testing.T) {
	f := withAcme(t)
	key := f.issueKey("acme", "30d")
	f.expectKey(key.Key, 29*24*time.Hour, customer.Valid)
	f.expectKey(key.Key, 31*24*time.Hour, customer.Expired)
	for where, text := range map[string]string{
		"the store":             fmt.Sprint(f.store.State().Backup().Entries),
		"the list":              f.send("GET "+keysPath, "", 200),
		"the key's description": f.send("GET "+keysPath+"/"+key.ID, "", 200),
	} {
		if strings.Contains(text, key.Key) || !strings.Contains(text, key.ID) {
			t.Errorf("%s must have the id and not the key: %s", where, text)
		}
	}
	if text := f.send(revoke(key.Key), "", 400); strings.Contains(text, key.Key) {
		t.Errorf("a key in place of an id is quoted: %s", text)
	}
}

func TestRefusedEditsOfKeys(t *testing.T) {
	f := withAcme(t)
	working := f.issueKey("acme", "").ID
	revoked := f.issueKey("acme", "").ID
	replaced := f.issueKey("acme", "").ID
	f.send(revoke(revoked), "", 200)
	f.send(rotate(replaced), "", 201)
	for _, c := range []struct {
		line, body string
		status     int
		message    string
	}{
		{"POST " + keysPath, `{"customer":"nobody"}`, 404, "create it first"},
		{"POST " + keysPath, `{"customer":""}`, 422, "customer:"},
		{"POST " + keysPath, `{"customer":"acme","scopes":["a b"]}`, 422, "scopes:"},
		{"POST " + keysPath, `{"customer":"acme","expires":"1999-01-01"}`, 422, "is in the past"},
		{revoke(idOf("other")), "", 404, "no API key"},
		{rotate(idOf("other")), "", 404, "no API key"},
		{rotate(revoked), "", 409, "is revoked"},
		{rotate(replaced), "", 409, "was already replaced"},
		{rotate(idOf(fileKey)), "", 409, "configuration file"},
		{rotate(working), `{"overlap":"-1h"}`, 422, "overlap:"},
		{rotate(working), `{"expires":"soon"}`, 422, "expires:"},
	} {
		f.refuses(c.line, c.body, c.status, c.message)
	}
}

func TestRevocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withAcme(t)
		time.Sleep(time.Second) // only commits after the start have events
		for _, secret := range []string{f.issueKey("acme", "").Key, fileKey} {
			f.events = nil
			f.send(revoke(idOf(secret))+"?dry_run=true", "", 200)
			f.expectKey(secret, 0, customer.Valid)
			first := call[api.APIKey](f, revoke(strings.ToUpper(idOf(secret))), "", 200)
			f.expectKey(secret, 0, customer.Revoked)
			time.Sleep(time.Minute)
			if again := call[api.APIKey](f, revoke(idOf(secret)), "", 200); !again.Revoked.Equal(first.Revoked) {
				t.Errorf("a repetition moved the revocation from %v to %v", first.Revoked, again.Revoked)
			}
			f.expectEvents(event.KeyRevoked)
		}
	})
}

func TestRotation(t *testing.T) {
	for _, c := range []struct {
		name, expires, body string
		oldLasts            time.Duration
	}{
		{"default overlap", "", "", 24 * time.Hour},
		{"own overlap", "", `{"overlap":"2h"}`, 2 * time.Hour},
		{"an overlap does not extend the old key", "1h", `{"overlap":"2h","expires":"never"}`, time.Hour},
		{"no overlap", "", `{"overlap":"0"}`, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := withAcme(t)
			old := call[api.IssuedKey](f, "POST "+keysPath, `{"customer":"acme","name":"ci","scopes":["read"],"expires":"`+c.expires+`"}`, 201)
			next := call[api.IssuedKey](f, rotate(old.ID), c.body, 201)
			if next.Name != "ci" || fmt.Sprint(next.Scopes) != "[read]" || next.Replaces.ReplacedBy != next.ID {
				t.Errorf("%s: the new key is %+v", c.name, next.APIKey)
			}
			f.expectKey(next.Key, 1000*time.Hour, customer.Valid)
			if c.oldLasts == 0 {
				f.expectKey(old.Key, 0, customer.Revoked)
				return
			}
			f.expectKey(old.Key, c.oldLasts-time.Second, customer.Valid)
			f.expectKey(old.Key, c.oldLasts, customer.Expired)
		})
	}
}

func TestBlockedKeyIsNotRotated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withAcme(t)
		key := f.issueKey("acme", "")
		f.allowances.gateway.Blocks.Set([]*blocklist.Block{{Dimension: "key_id", Value: key.ID}})
		f.refuses(rotate(key.ID), "", 409, "is blocked")
		f.allowances.gateway.Blocks.Set(nil)
		call[api.IssuedKey](f, rotate(key.ID), "", 201)
	})
}

func TestRotationKeepsTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withAcme(t)
		trial := f.issueKey("acme", "10h")
		time.Sleep(9 * time.Hour)
		next := call[api.IssuedKey](f, rotate(trial.ID), "", 201)
		f.expectKey(next.Key, time.Hour-time.Second, customer.Valid)
		f.expectKey(next.Key, time.Hour, customer.Expired)
		expectNoWarning(t, next.Warnings)

		time.Sleep(time.Hour)
		f.refuses(rotate(next.ID), "", 422, "the key has expired")
		renewed := call[api.IssuedKey](f, rotate(next.ID), `{"expires":"5h"}`, 201)
		f.expectKey(renewed.Key, 4*time.Hour, customer.Valid)
		f.expectKey(next.Key, 0, customer.Expired)
	})
}

func TestRevokingAKeyOfTheFileIsQuiet(t *testing.T) {
	f := start(t, "")
	id := call[api.APIKeyPage](f, "GET "+keysPath, "", 200).Keys[0].ID
	expectNoWarning(t, call[api.APIKey](f, "POST "+keysPath+"/"+id+"/revoke", "", 200).Warnings)
}

func TestChangeOfAKeyCanNameItsOwner(t *testing.T) {
	f := withAcme(t)
	for verb, status := range map[string]int{"rotate": 201, "revoke": 200} {
		line := "POST " + keysPath + "/" + f.issueKey("acme", "").ID + "/" + verb
		f.refuses(line, `{"customer":"listed"}`, 404, "has no API key")
		f.refuses(line, `{"customer":""}`, 400, "malformed")
		f.refuses(line, `{"customer":null}`, 400, "malformed")
		f.refuses(line+"?customer=listed", "", 400, "in the request body")
		f.send(line, `{"customer":"acme"}`, status)
	}
}
