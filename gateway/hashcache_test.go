package gateway

import (
	"bytes"
	"strconv"
	"testing"

	"weir/internal/usage"
)

func TestHashCacheAgreesWithItsScheme(t *testing.T) {
	var cache hashCache
	for _, key := range []string{"first", "second"} {
		scheme := usage.NewScheme(nil, nil, key)
		for i := range 2000 {
			value := strconv.Itoa(i % 400)
			got, want := cache.appendHash([]byte("a"), scheme, value), scheme.AppendHash([]byte("a"), value)
			if !bytes.Equal(got, want) {
				t.Fatalf("%s under the key %s: got %s, want %s", value, key, got, want)
			}
		}
	}
}
