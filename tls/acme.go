package tls

import (
	"bytes"
	"cmp"
	"context"
	stdtls "crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"

	"weir/internal/backoff"
	"weir/internal/outbound"
)

const (
	challengePath = "/.well-known/acme-challenge/"
	maxAnswer     = 1 << 20                // bytes of an ACME answer
	maxPoll       = 5 * time.Second        // between two looks at an order; an authority may ask for more
	minPause      = 500 * time.Millisecond // between two looks at a certificate that is about to expire
	failureMemory = 65 * time.Second       // a Manager repeats a failed order's error for a minute
	callTimeout   = 30 * time.Second       // of one call to the authority
)

// acmeClient obtains and renews the certificates of its domains. Methods that only read are fine on nil: no ACME.
//
// It drives autocert.Manager, which keeps the account, orders, challenges and renewal timers, but never from a handshake:
// the Manager would hold the handshake for as long as an order takes. keep asks it ahead of time and publishes what it gets.
// The Manager cannot be stopped, so all it does over the network ends when life does.
type acmeClient struct {
	o       ACMEOptions
	log     *slog.Logger
	manager *autocert.Manager
	handler http.Handler
	net     *cancelTransport
	end     context.CancelFunc
	certs   map[string]*atomic.Pointer[stdtls.Certificate] // by domain; the map never changes

	failures sync.Map // by domain: why the last order failed, as a string
}

// openAuthority returns former if the options are unchanged, or else a new client with the certificates that its cache
// holds. It makes no call over the network.
func openAuthority(o ACMEOptions, log *slog.Logger, former *acmeClient) (*acmeClient, error) {
	secure, err := outbound.TLSConfig(outbound.TLSOptions{
		CA:         o.CAFile,
		Cert:       o.Cert,
		Key:        o.Key,
		ServerName: o.ServerName,
		Log:        log,
	})
	if err != nil {
		return nil, fmt.Errorf("acme %w", err)
	}
	if former != nil && former.o.equal(o) {
		return former, nil
	}
	transport := outbound.NewTransport(&http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		ForceAttemptHTTP2:   true,
		TLSHandshakeTimeout: callTimeout,
		IdleConnTimeout:     time.Minute,
	}, secure)
	life, end := context.WithCancel(context.Background())
	a := &acmeClient{o: o, log: log, net: &cancelTransport{base: transport, life: life}, end: end}
	a.manager = a.newManager(a.net)
	a.manager.Cache = new(memoryCache)
	if o.CacheDir != "" {
		if err := checkCacheDir(o.CacheDir); err != nil {
			end()
			return nil, err
		}
		a.manager.Cache = autocert.DirCache(o.CacheDir)
	}
	a.handler = a.manager.HTTPHandler(http.NotFoundHandler()) // from here on HTTP-01 is tried as well
	a.certs = make(map[string]*atomic.Pointer[stdtls.Certificate], len(o.Domains))
	for _, d := range o.Domains {
		a.certs[d] = new(atomic.Pointer[stdtls.Certificate])
		a.certs[d].Store(a.cached(d))
	}
	return a, nil
}

// checkCacheDir makes the directory and shows that it can be written: autocert ignores it when it cannot keep a
// certificate, and a gateway that orders anew at every start soon meets the authority's limits.
func checkCacheDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("acme: cache directory: %w: give this user permission to create it", err)
	}
	f, err := os.CreateTemp(dir, ".write-check-*")
	if err != nil {
		return fmt.Errorf("acme: cache directory %s cannot be written: %w", dir, err)
	}
	f.Close()
	return os.Remove(f.Name())
}

// cached returns the domain's certificate from the cache if it is there and good, or nil.
func (a *acmeClient) cached(domain string) *stdtls.Certificate {
	text, err := a.manager.Cache.Get(context.Background(), domain)
	if err != nil {
		return nil
	}
	cert, err := stdtls.X509KeyPair(text, text)
	if err != nil || expired(&cert, time.Now()) || cert.Leaf.VerifyHostname(domain) != nil {
		return nil
	}
	return &cert
}

func (a *acmeClient) has(name string) bool { return a != nil && a.certs[name] != nil }

// only returns the one domain, or "" if there are none or several.
func (a *acmeClient) only() string {
	if a == nil || len(a.o.Domains) != 1 {
		return ""
	}
	return a.o.Domains[0]
}

// certificate returns what is in force for the domain, or nil.
func (a *acmeClient) certificate(domain string) *stdtls.Certificate {
	if !a.has(domain) {
		return nil
	}
	return a.certs[domain].Load()
}

// run obtains and keeps the certificates of all domains until ctx is done, and leaves no goroutine behind. An order in
// progress is given up; that takes maxPoll at most. An authority that ran does not run again.
func (a *acmeClient) run(ctx context.Context, t timing) {
	stop := context.AfterFunc(ctx, a.end)
	defer stop()
	places := make(chan struct{}, 4) // orders at once
	var wg sync.WaitGroup
	for _, d := range a.o.Domains {
		wg.Go(func() { a.keep(ctx, d, places, t) })
	}
	wg.Wait()
	a.net.base.CloseIdleConnections()
}

// keep publishes the domain's certificate, now and whenever it has been renewed. The less time the certificate has left, the
// more often keep looks and retries.
func (a *acmeClient) keep(ctx context.Context, domain string, places chan struct{}, t timing) {
	retry := newOrderRetry(t)
	var blockedUntil time.Time // the Manager makes no new order before then
	for first := true; ctx.Err() == nil; first = false {
		places <- struct{}{}
		var err error
		if time.Now().After(blockedUntil) {
			var cert *stdtls.Certificate
			if cert, err = obtain(a.manager, domain); err == nil {
				a.publish(domain, cert)
			} else {
				blockedUntil = time.Now().Add(failureMemory)
			}
		}
		// The first look has only just started autocert's own renewal.
		if cert := a.certificate(domain); err == nil && !first && (cert == nil || overdue(cert, time.Now())) {
			err = a.reorder(domain)
		}
		<-places
		var left time.Duration
		if cert := a.certificate(domain); cert != nil {
			left = time.Until(cert.Leaf.NotAfter)
		}
		pause := min(t.acmePoll, max(left/20, minPause))
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			failure := explainOrder(err)
			pause = retry.next(failure, left)
			a.failures.Store(domain, fmt.Sprintf("%s (%v)", failure.advice, err))
			a.log.Error("no certificate from the acme authority: "+failure.advice, "domain", domain, "error", err, "retry", pause)
		default:
			retry = newOrderRetry(t)
			a.failures.Delete(domain)
		}
		backoff.Sleep(ctx, pause)
	}
}

// overdue reports whether half of the renewal period has passed. autocert renews with a third of the lifetime left, or 30 days
// if that is less.
func overdue(c *stdtls.Certificate, now time.Time) bool {
	return c.Leaf.NotAfter.Sub(now) < min(c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)/6, 15*24*time.Hour)
}

// reorder orders and publishes a certificate now. autocert waits a minute after a failed order, and 30 to 60 minutes after a
// failed renewal, and cannot be hurried. So a second Manager makes the order; the first finds its challenges and its
// result in the cache.
func (a *acmeClient) reorder(domain string) error {
	life, end := context.WithCancel(a.net.life)
	defer end()
	m := a.newManager(&cancelTransport{base: a.net.base, life: life})
	m.Cache = cacheWithout{a.manager.Cache, domain}
	m.HTTPHandler(nil) // enables HTTP-01
	cert, err := obtain(m, domain)
	if err == nil {
		a.publish(domain, cert)
	}
	return err
}

func (a *acmeClient) newManager(transport *cancelTransport) *autocert.Manager {
	client := &acme.Client{
		DirectoryURL: cmp.Or(a.o.Directory, autocert.DefaultACMEDirectory),
		HTTPClient:   &http.Client{Transport: transport, Timeout: callTimeout},
		UserAgent:    "weir",
		RetryBackoff: a.backoff,
	}
	return &autocert.Manager{Prompt: autocert.AcceptTOS, Email: a.o.Email, HostPolicy: autocert.HostWhitelist(a.o.Domains...), Client: client}
}

// obtain asks a Manager, which answers from memory or cache or orders a certificate.
func obtain(m *autocert.Manager, domain string) (*stdtls.Certificate, error) {
	return m.GetCertificate(&stdtls.ClientHelloInfo{
		ServerName:       domain,
		CipherSuites:     []uint16{stdtls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}, // asks for an ECDSA certificate
		SignatureSchemes: []stdtls.SignatureScheme{stdtls.ECDSAWithP256AndSHA256},
		SupportedCurves:  []stdtls.CurveID{stdtls.CurveP256},
	})
}

func (a *acmeClient) publish(domain string, cert *stdtls.Certificate) {
	old := a.certs[domain].Load()
	if old != nil && cert.Leaf.NotAfter.Before(old.Leaf.NotAfter) && !cert.Leaf.NotBefore.After(old.Leaf.NotBefore) {
		cert = old // the Manager has not yet seen what reorder obtained
	}
	if old != nil && bytes.Equal(old.Certificate[0], cert.Certificate[0]) {
		if overdue(cert, time.Now()) {
			a.log.Warn("acme certificate is overdue for renewal", "domain", domain, "not_after", cert.Leaf.NotAfter)
			return
		}
		a.log.Debug("acme certificate is current", "domain", domain, "not_after", cert.Leaf.NotAfter)
		return
	}
	a.certs[domain].Store(cert)
	a.log.Info("certificate from the acme authority", "domain", domain, "not_after", cert.Leaf.NotAfter)
}

// http01 adapts autocert's handler, which wants net/http's types and a host without a port.
func (a *acmeClient) http01(path, host string) ([]byte, bool) {
	token, ok := strings.CutPrefix(path, challengePath)
	if a == nil || !ok || !isToken(token) {
		return nil, false
	}
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	r, err := http.NewRequest(http.MethodGet, "http://challenge.invalid"+path, nil)
	if err != nil {
		return nil, false
	}
	r.Host = strings.ToLower(host)
	w := responseRecorder{header: http.Header{}, status: http.StatusOK}
	a.handler.ServeHTTP(&w, r)
	return w.body.Bytes(), w.status == http.StatusOK
}

// isToken reports whether s may be a challenge token: base64url (RFC 8555, section 8.3), and so harmless as a file name.
func isToken(s string) bool {
	for _, c := range []byte(s) {
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_') {
			return false
		}
	}
	return len(s) > 0 && len(s) <= 128
}

// responseRecorder collects what a handler writes.
type responseRecorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (w *responseRecorder) Header() http.Header         { return w.header }
func (w *responseRecorder) WriteHeader(status int)      { w.status = status }
func (w *responseRecorder) Write(b []byte) (int, error) { return w.body.Write(b) }

// cancelTransport makes calls until life ends; then calls in flight are cut and further ones fail.
type cancelTransport struct {
	base *outbound.Transport
	life context.Context
}

// RoundTrip reads the whole answer, so that no body outlives the call, and bounds how long its reader is told to wait.
func (t *cancelTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := t.life.Err(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(t.life, cancel)()
	res, err := t.base.RoundTrip(r.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	res.Body.Close()
	if err != nil {
		return nil, err
	}
	res.Body = io.NopCloser(bytes.NewReader(body))
	if s := res.Header.Get("Retry-After"); s != "" && res.StatusCode != http.StatusTooManyRequests {
		if n, err := strconv.Atoi(s); err != nil || n > int(maxPoll/time.Second) {
			res.Header.Set("Retry-After", strconv.Itoa(int(maxPoll/time.Second)))
		}
	}
	return res, nil
}

// backoff says how long the client waits before it repeats a call that the authority could not answer; negative gives up,
// and keep tries again later.
func (a *acmeClient) backoff(n int, _ *http.Request, res *http.Response) time.Duration {
	if n > 4 || res != nil && res.StatusCode == http.StatusTooManyRequests || a.net.life.Err() != nil {
		return -1
	}
	return min(time.Duration(n)*time.Second, maxPoll)
}
