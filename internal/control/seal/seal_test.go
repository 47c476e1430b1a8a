package seal

import (
	"errors"
	"os"
	"strings"
	"testing"
)

const entry, text = "policy/partner", `{"when":"api_key == 'sk_live_1'"}`

var first, second = []byte("the first key"), []byte("the second key")

func TestOpen(t *testing.T) {
	sample := strings.TrimSpace(string(must(os.ReadFile("testdata/format1.txt"))))
	if again := must(New(first).Seal(entry, text)); again != sample {
		t.Fatalf("the same text is now sealed as %s", again)
	}
	for name, c := range map[string]struct {
		keys       *Keys
		key, value string
		err        error
		stale      bool
	}{
		"same key":      {New(nil, first), entry, sample, nil, false},
		"key twice":     {New(first, first), entry, sample, nil, false},
		"rotated":       {New(second, []byte("third"), first), entry, sample, nil, true},
		"clear":         {nil, entry, text, nil, false},
		"no key":        {New(), entry, sample, errOtherKey, false},
		"another key":   {New(second), entry, sample, errOtherKey, false},
		"another entry": {New(first), "policy/other", sample, errDamaged, false},
		"cut":           {New(first), entry, sample[:len(sample)-4], errDamaged, false},
		"empty":         {New(first), entry, New(first).prefix, errDamaged, false},
		"newer":         {New(first), entry, "sealed:2:x", errFormat, false},
	} {
		got, err := c.keys.Open(c.key, c.value)
		if stale := c.keys.Stale(c.value); !errors.Is(err, c.err) || (got == text) != (err == nil) || stale != c.stale {
			t.Errorf("%s: %q, %v, stale %v", name, got, err, stale)
		}
	}
}

func TestSeal(t *testing.T) {
	k, nonces := New(first), map[string]bool{}
	for _, pair := range [][2]string{{"a", "bc"}, {"ab", "c"}, {"a", "c"}} {
		nonces[must(k.Seal(pair[0], pair[1]))[len(k.prefix):][:16]] = true
	}
	if len(nonces) != 3 {
		t.Errorf("a nonce is used twice: %v", nonces)
	}
	if _, err := New().Seal(entry, text); !errors.Is(err, ErrNoKey) {
		t.Errorf("without a key: %v", err)
	}
}
