package blocks

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"weir/gateway"
	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/reloader"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/customer"
	"weir/internal/telemetry"
)

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

// addUsers blocks the users prefix0, prefix1 and so on.
func addUsers(all map[string]*blocklist.Block, prefix string, n int, until time.Time) {
	for i := range n {
		b := &blocklist.Block{Dimension: "user", Value: fmt.Sprint(prefix, i), Until: until}
		all[blocklist.Prefix+b.ID()] = b
	}
}

func TestPrune(t *testing.T) {
	store := control.Open(control.Options{Log: slog.New(slog.DiscardHandler)})
	defer store.Close()
	gw := new(gateway.Gateway)
	b := New(gw, reloader.New(component.Process{Conf: new(config.Config)}, reloader.Options{Store: store}), store)

	all, values := map[string]*blocklist.Block{}, map[string]string{}
	addUsers(all, "endless", 1, time.Time{})
	addUsers(all, "recent", 1, noon.Add(time.Second-keptFor))
	addUsers(all, "old", maxPruned+1, noon.Add(-keptFor))
	for key, block := range all {
		values[key] = block.Encode()
	}
	if _, err := store.Change(t.Context(), control.Commit{}, func(*control.State) (map[string]string, error) { return values, nil }); err != nil {
		t.Fatal(err)
	}
	b.follow()

	f := func(now time.Time, left int, revision uint64) {
		t.Helper()
		err := b.prune(t.Context(), now)
		b.follow()
		if got := len(gw.Blocks.All()); err != nil || got != left || store.State().Revision != revision {
			t.Errorf("%d blocks at revision %d, want %d at %d: %v", got, store.State().Revision, left, revision, err)
		}
	}
	f(noon, 3, 2)
	f(noon, 2, 3)
	f(noon, 2, 3)
	f(noon.AddDate(1, 0, 0), 1, 4)
}

func TestMaximum(t *testing.T) {
	rules := &request.Rules{Secrets: new(config.Secrets)}
	f := func(lasting, ended int, user string, wantValues int, wantErr error) {
		t.Helper()
		all := map[string]*blocklist.Block{}
		addUsers(all, "lasting", lasting, time.Time{})
		addUsers(all, "ended", ended, noon)
		values, err := add(all, &blocklist.Block{Dimension: "user", Value: user}, rules, noon)
		if len(values) != wantValues || !errors.Is(err, wantErr) {
			t.Errorf("%s beside %d and %d ended: %d values, %v", user, lasting, ended, len(values), err)
		}
	}
	const most = blocklist.Max
	f(most-1, 0, "another", 1, nil)
	f(most, 0, "another", 0, api.ErrConflict)
	f(most, 0, "lasting0", 1, nil)                 // it replaces one
	f(most-1, most, "another", 1, nil)             // ended ones don't count
	f(most-1, most+1, "another", 1+maxPruned, nil) // but too many of them are removed
}

func TestOnlyAnExactIDNamesAKey(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	store := control.Open(control.Options{Log: log})
	defer store.Close()
	gw := gateway.New(gateway.Options{Hub: telemetry.NewHub(), Log: log})
	defer gw.Close()
	hash := customer.HashOf("the-key-of-acme")
	gw.Customers.SetFile([]*customer.Customer{{Name: "acme"}}, []customer.KeySpec{{Customer: "acme", Hash: hash}})
	b := &Blocks{gateway: gw, store: store}
	id := hash.ID()
	for text, want := range map[string]bool{id: true, id[:8]: false, strings.ToUpper(id): false, "000000000000": false} {
		if got := b.hasKey(text); got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}

func TestOnlyAVeryWideBlockGetsAWarning(t *testing.T) {
	for text, want := range map[string]string{
		"ip=0.0.0.0/0": "every IPv4 address", "ip=::/0": "every IPv6 address", "ip=128.0.0.0/1": "1/2 of all IPv4",
		"path=/*": "every path", "ip=10.0.0.0/8": "", "ip=192.0.2.1": "", "path=/admin/*": "", "user=0.0.0.0/0": "",
	} {
		dimension, value, _ := strings.Cut(text, "=")
		got := breadthWarning(&blocklist.Block{Dimension: dimension, Value: value})
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
