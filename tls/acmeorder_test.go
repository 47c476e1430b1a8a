package tls

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/acme"
)

// shakyAuthority issues a certificate, but can't deliver it until a given time.
type shakyAuthority struct{ until time.Time }

func (a shakyAuthority) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Replay-Nonce", rand.Text())
	switch {
	case r.URL.Path == "/dir":
		fmt.Fprint(w, `{"newOrder": "https://acme.test/new", "newNonce": "https://acme.test/nonce"}`)
	case r.URL.Path != "/certificate":
		fmt.Fprint(w, `{"status": "valid", "certificate": "https://acme.test/certificate"}`)
	case time.Now().Before(a.until):
		return nil, syscall.ECONNRESET
	default:
		w.Body.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("leaf")}))
	}
	return w.Result(), nil
}

func TestIssuedCertificateIsNotOrderedAgainAtOnce(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	synctest.Test(t, func(t *testing.T) {
		issue := func(outage time.Duration) ([][]byte, error) {
			o := order{client: &acme.Client{
				Key:          key,
				KID:          "account",
				DirectoryURL: "https://acme.test/dir",
				HTTPClient:   &http.Client{Transport: shakyAuthority{time.Now().Add(outage)}},
			}}
			return o.issue(t.Context(), &acme.Order{URI: "https://acme.test/order", FinalizeURL: "https://acme.test/finalize"}, nil)
		}
		if chain, err := issue(time.Minute); len(chain) != 1 {
			t.Errorf("a short outage lost the certificate: %v", err)
		}
		if _, err := issue(time.Hour); err == nil || explainOrder(err).outage {
			t.Errorf("after a long outage, the next order must wait as after a refusal: %v", err)
		}
	})
}
