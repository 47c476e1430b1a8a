package server

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"runtime/debug"
	"strings"

	"weir/internal/admin/api"
	"weir/internal/admin/console"
)

// guard makes checks 1 to 3 of the package comment, and recovers from panics.
// foreign returns the reason to refuse a request before authentication, or "".
func (s *Server) guard(next http.Handler, foreign func(*settings, *http.Request) string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := s.settings.Load()
		a := &trackedWriter{ResponseWriter: w}
		defer a.recoverPanic(n, r)
		setCommonHeaders(w.Header())

		if why := foreign(n, r); why != "" {
			refuse(a, http.StatusForbidden, why)
			return
		}
		if file := console.Handler(r); file != nil { // needs no token: it holds no data, and the page asks for one
			file.ServeHTTP(a, r)
			return
		}
		who, ok := n.authenticate(r)
		if !ok && r.URL.Path != "/livez" && r.URL.Path != "/readyz" && !s.asksForReport(r) {
			challenge(a, r)
			return
		}
		a.who = who
		next.ServeHTTP(a, r)
	})
}

// The values of the common headers are shared by all responses.
var (
	isAdmin   = []string{"1"}
	noStore   = []string{"no-store"}
	noSniff   = []string{"nosniff"}
	noContent = []string{"default-src 'none'; frame-ancestors 'none'"}
)

func setCommonHeaders(h http.Header) {
	h[api.AdminHeader] = isAdmin
	h["Cache-Control"] = noStore
	h["X-Content-Type-Options"] = noSniff
	h["Content-Security-Policy"] = noContent
}

// foreignOrForwarded is foreign for the admin address, which also refuses calls through a proxy.
func (n *settings) foreignOrForwarded(r *http.Request) string {
	return cmp.Or(n.forwarded(r), n.foreign(r))
}

// foreign says why r must not be answered whoever sent it, or "".
func (n *settings) foreign(r *http.Request) string {
	if len(n.tokens) == 0 {
		if !fromLoopback(r) {
			return "Because admin.tokens is not set, only requests from this machine are accepted."
		}
		if !addressed(r.Host) {
			return "Because admin.tokens is not set, the Host header must be an IP address or localhost, not " + api.Quote(r.Host) + "."
		}
	}
	if followsLink(r) && console.Handler(r) != nil {
		return ""
	}
	switch site := r.Header.Get("Sec-Fetch-Site"); site {
	case "", "same-origin", "none":
	default:
		return "Browser requests from another site are not allowed (Sec-Fetch-Site: " + api.Quote(site) + ")."
	}
	for _, origin := range r.Header.Values("Origin") {
		u, err := url.Parse(origin)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || !strings.EqualFold(u.Host, r.Host) {
			return "Browser requests from another site are not allowed (Origin: " + api.Quote(origin) + ")."
		}
	}
	return ""
}

// followsLink reports whether a browser opens r as a page of its own, which the site that links to it can't read.
func followsLink(r *http.Request) bool {
	return r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "document"
}

func fromLoopback(r *http.Request) bool {
	a, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && a.Addr().Unmap().IsLoopback()
}

// addressed reports whether a Host is an address rather than a name that somebody else may own. Browsers always send
// one, so that none at all is no danger.
func addressed(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	if host == "" || strings.EqualFold(host, "localhost") || strings.EqualFold(host, "localhost.") {
		return true
	}
	_, err := netip.ParseAddr(host)
	return err == nil
}

// trackedWriter records whom the response is for, and whether it has begun.
type trackedWriter struct {
	http.ResponseWriter
	who   api.Caller // Without a known token, the role is api.Public.
	begun bool
}

func (a *trackedWriter) WriteHeader(status int) {
	a.begun = a.begun || status >= 200
	a.ResponseWriter.WriteHeader(status)
}

func (a *trackedWriter) Write(b []byte) (int, error) {
	a.begun = true
	return a.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (a *trackedWriter) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// recoverPanic answers a panic with 500, or cuts the connection if an answer has begun. To be deferred.
func (a *trackedWriter) recoverPanic(n *settings, r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if p == http.ErrAbortHandler {
		panic(p)
	}
	n.log.Error("admin request panicked", "method", r.Method, "path", r.URL.Path, "from", r.RemoteAddr,
		"panic", fmt.Sprint(p), "stack", string(debug.Stack()))
	if a.begun {
		panic(http.ErrAbortHandler)
	}
	refuse(a, http.StatusInternalServerError, "Internal error. See the gateway's log for details.")
}
