package cli

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestLoadRejectsBadFlags(t *testing.T) {
	server := httptest.NewServer(nil)
	defer server.Close()
	for flag, want := range map[string]string{
		"--rate=0": "or max", "--rate=NaN": "the rate", "--duration=0": "above 0", "--duration=25h": "24h", "--keys=-1": "keys",
		"--tenants=a=0": "weight", "--tenants=a,a": "unique", "--distribution=normal": "uniform", "-Ha: b\nc": "invalid character",
		"-XG T": "method", "/path": "not a valid URL",
	} {
		if _, err := weir("load", server.URL, flag); !errors.As(err, new(usageError)) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want a usage error with %q", flag, err, want)
		}
	}
}
