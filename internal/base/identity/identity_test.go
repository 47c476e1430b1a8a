package identity

import (
	"encoding/hex"
	"testing"
	"time"
)

// If this hash changes, an upgrade loses the quotas on disk and splits the limits that gateways share.
func TestOfIsPinned(t *testing.T) {
	const want = "77903012f149b260fdb6eca5425664caa5f411a4d6f6e1e15d2844d2df9b585f" // SHA-256 of 4:plan,0:,5:[a b],4:true,2:1s,
	if got := hex.EncodeToString([]byte(Of("plan", "", []string{"a", "b"}, true, time.Second))); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if Of("a", "bc") == Of("ab", "c") {
		t.Error("parts run into each other")
	}
}
