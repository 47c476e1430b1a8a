package cli

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"

	"weir/internal/admin/api"
)

func TestMissingClientCertificateNamesTheFlags(t *testing.T) {
	refuse := func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("remote error: tls: certificate required")
	}
	client := &http.Client{Transport: &http.Transport{DialTLSContext: refuse}}
	flags := apiFlags{client: &api.Client{Address: "https://127.0.0.1:1", HTTP: client}}
	_, err := call(t.Context(), &flags, api.ListPools, api.PoolsQuery{})
	if err == nil || !strings.Contains(err.Error(), "--cert and --cert-key") {
		t.Error(err)
	}
}
