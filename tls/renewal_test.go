package tls

import (
	stdtls "crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"
)

// Two certificates have 20 s left, and the authority is unreachable when they are due. They are replaced, by TLS-ALPN-01 and by
// HTTP-01, as soon as it is back.
func TestShortCertificatesSurviveAFailedRenewal(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and runs an ACME authority")
	}
	tlsListener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	httpListener, err := net.Listen("tcp", "127.0.0.2:0")
	must(t, err)
	api, log, cache := newCA(t, "api"), newJournal(), t.TempDir()
	authority := startPebble(t, api, httpListener.Addr().(*net.TCPAddr).Port, tlsListener.Addr().(*net.TCPAddr).Port)
	domains := []string{"first.weir.test", "second.weir.test"}
	stale := map[string]*issued{}
	for _, d := range domains {
		cert, key := api.pem(ask{names: []string{d}, notAfter: time.Now().Add(20 * time.Second)})
		stale[d] = parseIssued(string(key)+string(cert), subject{d}, authority.directory)
		must(t, os.WriteFile(filepath.Join(cache, d), append(key, cert...), 0o600))
	}
	store := acmeStore(t, ACMEOptions{Domains: domains, Directory: authority.directory, CAFile: api.file, CacheDir: cache}, log.logger())
	store.timing.acmeRetry = 100 * time.Millisecond
	var back atomic.Bool
	store.view.Load().acme.net.base.Template.Proxy = func(*http.Request) (*url.URL, error) {
		if !back.Load() {
			return nil, errors.New("outage")
		}
		return nil, nil
	}
	serveOn(t, tlsListener, MuxOptions{TLS: store}, describe)
	challenges(t, httpListener, store, new(lockedBuffer))
	run(t, store)
	log.wait(t, "cannot obtain an ACME certificate", "outage")
	back.Store(true)
	for range domains {
		log.wait(t, `msg="obtained an ACME certificate"`)
	}
	a := store.view.Load().acme
	for _, d := range domains {
		a.keepers[d].adopt(stale[d]) // another gateway's copy must not bring the old one back
		if got := visit(t, tlsListener.Addr().String(), &stdtls.Config{RootCAs: authority.roots, ServerName: d}); got.err != nil {
			t.Errorf("%s: %v", d, got.err)
		}
	}
}
