package outbound

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
)

// serveTLS starts a server on 127.0.0.1, and returns its URL.
func serveTLS(t *testing.T, cert *issued, h http.Handler) string {
	server := httptest.NewUnstartedServer(h)
	server.TLS = serverWith(cert)
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL
}

// tunnelTo is a proxy that connects every client to one server.
func tunnelTo(t *testing.T, serverURL string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		server, err := net.Dial("tcp", strings.TrimPrefix(serverURL, "https://"))
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = server.Close() }()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = client.Close() }()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(client, server) }()
		_, _ = io.Copy(server, client)
	}
}

func TestEachHopIsVerifiedAgainstItsOwnAddress(t *testing.T) {
	root := issue(t, nil, "root")
	ca := save(t, filepath.Join(t.TempDir(), "ca.pem"), root.certPEM)
	named := issue(t, root, "named", "localhost")
	for name, c := range map[string]struct {
		cert *issued // of the hop at 127.0.0.1
		ok   bool
	}{
		"its address":     {issue(t, root, "hop", "127.0.0.1"), true},
		"the URL's name":  {named, false},
		"an unknown root": {issue(t, issue(t, nil, "other"), "hop", "127.0.0.1"), false},
	} {
		secure, err := TLSConfig(TLSOptions{CA: ca})
		noError(t, err)
		judge := func(hop string, err error) {
			_, refused := errors.AsType[*tls.CertificateVerificationError](err)
			if c.ok && err != nil || !c.ok && !refused {
				t.Errorf("a %s with a certificate for %s: %v", hop, name, err)
			}
		}
		byName := func(serverURL string) string { return strings.Replace(serverURL, "127.0.0.1", "localhost", 1) }

		receiver := serveTLS(t, named, http.NotFoundHandler())
		proxy, err := url.Parse(serveTLS(t, c.cert, tunnelTo(t, receiver)))
		noError(t, err)
		poster := NewPoster(PostOptions{URL: byName(receiver), TLS: secure})
		poster.Transport.Proxy = http.ProxyURL(proxy)
		_, err = poster.Post(t.Context(), nil, nil)
		poster.Close()
		judge("proxy", err)

		secure, err = TLSConfig(TLSOptions{CA: ca}) // without the proxy's session
		noError(t, err)
		target := serveTLS(t, c.cert, http.NotFoundHandler())
		first := serveTLS(t, named, http.RedirectHandler(target, http.StatusFound))
		client := &http.Client{Transport: NewTransport(&http.Transport{DisableKeepAlives: true}, secure)}
		res, err := client.Get(byName(first))
		if err == nil {
			err = res.Body.Close()
		}
		judge("redirect", err)
	}
}

func TestTransportIsReplacedWithItsRoots(t *testing.T) {
	first, second := issue(t, nil, "first"), issue(t, nil, "second")
	load := func(root *issued) *tls.Config {
		secure, err := TLSConfig(TLSOptions{CA: save(t, filepath.Join(t.TempDir(), "ca.pem"), root.certPEM)})
		noError(t, err)
		return secure
	}
	server := serveTLS(t, issue(t, first, "s", "127.0.0.1"), http.NotFoundHandler())
	poster := NewPoster(PostOptions{URL: server, TLS: load(first)})
	defer poster.Close()
	_, err := poster.Post(t.Context(), nil, nil)
	noError(t, err)
	poster.transport.roots = load(second).ClientSessionCache.(*sessionCache).roots
	if _, err := poster.Post(t.Context(), nil, nil); err == nil {
		t.Error("a server under the removed root was accepted")
	}
}
