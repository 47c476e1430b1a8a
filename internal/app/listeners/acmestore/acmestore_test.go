package acmestore

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"weir/internal/control"
	"weir/internal/control/seal"
)

func TestKeys(t *testing.T) {
	shared := control.Open(control.Options{Log: slog.New(slog.DiscardHandler)})
	gateway := func(keys ...[]byte) *Store {
		s := New(shared)
		s.SwapKeys(seal.New(keys...))
		return s
	}
	put := func(s *Store, text string, want error) {
		t.Helper()
		if err := s.Update(t.Context(), "account", func(string) (string, error) { return text, nil }); !errors.Is(err, want) {
			t.Fatalf("error %v, want %v", err, want)
		}
	}
	oldKey, newKey := []byte("old"), []byte("new")
	before, after := gateway(oldKey), gateway(newKey)
	put(before, "private key", nil)
	if value := shared.State().Get("unlisted/acme/account").Value; !strings.HasPrefix(value, "acme:sealed:") {
		t.Errorf("the store has %q", value)
	}

	if err := gateway(newKey, oldKey).reseal(t.Context()); err != nil {
		t.Fatal(err)
	}
	if after.Get("account") != "private key" || before.Get("account") != "" {
		t.Error("the rotation has not moved the value to the new key")
	}

	// Each gateway overwrites what it can't read once, and then reports the other key.
	put(before, "second", nil)
	put(after, "third", nil)
	put(before, "fourth", errOtherKey)

	if got := after.open("account", mark+"planted"); got != "" {
		t.Errorf("a value in clear text is read as %q", got)
	}
}
