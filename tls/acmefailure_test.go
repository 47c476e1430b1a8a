package tls

import (
	"context"
	stdtls "crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/acme"

	"weir/internal/base/need"
)

func TestOrderFailuresAreExplainedAndSpaced(t *testing.T) {
	call := func(err error) error { return &url.Error{Op: "Get", URL: "https://acme.test/dir", Err: err} }
	limited := &acme.Error{
		StatusCode:  http.StatusTooManyRequests,
		ProblemType: "urn:ietf:params:acme:error:rateLimited",
		Header:      http.Header{"Retry-After": {"7200"}},
	}
	for _, c := range []struct {
		err         error
		advice      string
		least, most int // attempts in the first hour
	}{
		{call(syscall.ECONNREFUSED), "the CA cannot be reached", 360, 730},
		{call(&net.DNSError{}), "name cannot be resolved", 360, 730},
		{call(&stdtls.CertificateVerificationError{}), "tls.acme.ca", 360, 730},
		{call(context.DeadlineExceeded), "did not respond in time", 360, 730},
		{&acme.Error{StatusCode: http.StatusBadGateway}, "status 502", 80, 180},
		{limited, "rate limit", 1, 1},
		{&acme.Error{StatusCode: http.StatusForbidden}, "rejected the request", 5, 6},
		{challengeError{challengeHTTP, errors.New("404")}, "the domain's DNS", 5, 6},
		{challengeError{challengeDNS, errors.New("no record")}, "tls.acme.dns", 5, 6},
		{storeError{call(syscall.ECONNREFUSED)}, "control store", 80, 180},
		{errUnusable, "clock", 5, 6},
	} {
		synctest.Test(t, func(t *testing.T) {
			failure := explainOrder(c.err)
			retry := newOrderRetry(defaultTiming)
			attempts := 0
			for start := time.Now(); time.Since(start) < time.Hour; attempts++ {
				time.Sleep(retry.next(failure, 0))
			}
			if !strings.Contains(failure.advice, c.advice) || attempts < c.least || attempts > c.most {
				t.Errorf("%T: %d attempts, and the advice %q", c.err, attempts, failure.advice)
			}
		})
	}
}

func TestFirstCertificateFollowsAnOutageAtOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and runs an ACME authority")
	}
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	const domain = "first.weir.test"
	api := newCA(t, "api")
	log := newJournal()
	authority := startPebble(t, api, need.FreePort(t), listener.Addr().(*net.TCPAddr).Port)
	options := ACMEOptions{Domains: []string{domain}, Directory: authority.directory, CAFile: api.file}
	store := acmeStore(t, options, log.logger())
	var back atomic.Bool
	store.view.Load().acme.net.base.Template.Proxy = func(*http.Request) (*url.URL, error) {
		if !back.Load() {
			return nil, syscall.ECONNREFUSED
		}
		return nil, nil
	}
	serveOn(t, listener, MuxOptions{TLS: store}, describe)
	run(t, store)
	for range 2 {
		log.wait(t, "the CA cannot be reached", "connection refused")
	}
	if got := store.ACMEFailure(domain); !strings.Contains(got, "connection refused") {
		t.Errorf("the failure is %q", got)
	}
	back.Store(true)
	log.wait(t, `msg="obtained an ACME certificate"`)
	if got := visit(t, listener.Addr().String(), &stdtls.Config{RootCAs: authority.roots, ServerName: domain}); got.err != nil {
		t.Error(got.err)
	}
}
