package customers

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

func TestRestoreRevivesNoRevokedKey(t *testing.T) {
	f := withAcme(t)
	key := f.issueKey("acme", "")
	backup := f.store.State().Backup()
	f.send(revoke(key.ID), "", 200)
	_, err := f.store.Restore(t.Context(), control.Commit{}, backup)
	must(t, err)
	f.Follow()
	f.expectKey(key.Key, 0, customer.Revoked)
}

func TestOnlyGeneratedKeysThatEndedLongAgoArePruned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withAcme(t)
		working := f.issueKey("acme", "").Key
		old := f.issueKey("acme", "").Key
		recent := f.issueKey("acme", "").Key
		f.send(importKeys, table("acme", 1), 200)
		for secret, daysAgo := range map[string]int{old: 91, recent: 89, importedKey(0): 91, fileKey: 91} {
			_, err := f.store.Change(t.Context(), control.Commit{}, func(state *control.State) (values, error) {
				k, _ := f.keyIn(state, idOf(secret))
				k.Revoked = time.Now().AddDate(0, 0, -daysAgo).Unix()
				return values{stored.KeyPrefix + k.ID(): k.Encode()}, nil
			})
			must(t, err)
		}
		f.events = nil

		f.runFor(2 * time.Minute)
		f.expectKey(working, 0, customer.Valid)
		f.expectKey(old, 0, customer.Unknown)
		for _, secret := range []string{recent, importedKey(0), fileKey} {
			f.expectKey(secret, 0, customer.Revoked)
		}
		f.expectEvents()
	})
}

func TestSuspensionThatARestoreElsewhereLostIsRepeated(t *testing.T) {
	f := withAcme(t)
	f.create("bolt", "free")
	backup := f.store.State().Backup()
	f.send(changeAcme, `{"suspended":true}`, 200)
	f.send("PATCH "+customersPath+"/bolt", `{"suspended":true}`, 200)

	// The gateway that restores has not heard of the suspensions.
	other := start(t, "")
	_, err := other.store.Restore(t.Context(), control.Commit{}, backup)
	must(t, err)
	other.Follow()
	other.noticeUnrevokedLocked(f.store.State(), other.store.State())
	other.send("PATCH "+customersPath+"/bolt", `{"plan":"pro"}`, 200)
	other.revokeAgain(t.Context())

	if !stored.CustomerIn(other.store.State(), "acme").Suspended || !other.directory.Customer("acme").Suspended {
		t.Error("the suspension is lost")
	}
	if got := other.directory.Customer("bolt"); got.Plan != "pro" || got.Plan != stored.CustomerIn(other.store.State(), "bolt").Plan() {
		t.Errorf("a change after the restore is lost: %+v", got)
	}
}
