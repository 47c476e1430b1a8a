package client

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"weir/gateway/verdict"
	"weir/internal/net/http1"
)

// accept notes what a well-formed head asks for.
func (x *Exchange) accept() {
	h := x.Head
	x.isHEAD, x.body.Max = string(h.Method()) == http.MethodHead, int64(x.Listener.Limits.Body)
	if h.Minor == 0 {
		return
	}
	if h.UpgradeOpt {
		x.noteUpgrade()
	}
	switch v, ok := h.Get(http1.Expect); {
	case !ok:
	case http1.EqualFold(v, "100-continue"):
		x.expect = !x.body.Done() && x.ch.rd.Buffered() == 0
	default:
		x.keepAlive = false
		x.Refusal = verdict.Verdict{Reason: verdict.BadRequest, Status: http.StatusExpectationFailed, Detail: "only Expect: 100-continue is supported"}
	}
}

// MaxUpgradeBody is the longest body of a request that may become a tunnel. The relay must be able to send it with the head.
const MaxUpgradeBody = 16 << 10

// noteUpgrade notes whether a request with Connection: upgrade may become a tunnel.
func (x *Exchange) noteUpgrade() {
	protocol, _ := x.Head.Get(http1.Upgrade)
	kind := http1.UpgradeKindOf(http1.View(protocol))
	left := x.body.Left()
	switch {
	case kind == http1.PlainUpgrade && x.body.Done():
		x.Upgrade = true
	case kind == http1.MalformedUpgrade, kind == http1.HTTPUpgrade:
	case string(x.Head.Method()) == http.MethodOptions: // It could find its route as a preflight, which skips conditions.
	default:
		x.UpgradeIfListed = x.body.Done() || (0 < left && left <= MaxUpgradeBody)
	}
}

// MayUpgrade reports whether the request may become a tunnel on some route.
func (x *Exchange) MayUpgrade() bool { return x.Upgrade || x.UpgradeIfListed }

// reject prepares the refusal of a head that is malformed or late. It returns false for other errors, which get no response.
func (x *Exchange) reject(err error) bool {
	v := verdict.Verdict{Reason: verdict.BadRequest, Detail: err.Error(), Close: true}
	switch fault, malformed := errors.AsType[http1.Fault](err); {
	case fault == http1.TargetTooLong:
		v.Reason, v.Status = verdict.TooLarge, http.StatusRequestURITooLong
	case fault.TooLarge():
		v.Reason, v.Status = verdict.TooLarge, http.StatusRequestHeaderFieldsTooLarge
		v.Detail += fmt.Sprintf(": the limit is %v and %d headers", x.Listener.Limits.HeaderBytes, x.Listener.Limits.Headers)
	case errors.Is(err, os.ErrDeadlineExceeded):
		v.Reason, v.Detail = verdict.RequestTimeout, "timed out reading the request headers"
	case !malformed:
		return false
	}
	x.parsed.Reset() // none of it can be trusted
	x.Refusal, x.Malformed = v, true
	return true
}

// maxRejectedLine is how much of a malformed request's first line is kept for the log.
const maxRejectedLine = 4096

// firstLine returns a copy of the request line at the start of a malformed HTTP/1 head, without the protocol version.
func firstLine(head []byte) string {
	head = bytes.TrimLeft(head[:min(len(head), maxRejectedLine)], "\r\n")
	if end := bytes.IndexAny(head, "\r\n"); end >= 0 {
		head = head[:end]
	}
	if version := bytes.LastIndex(head, []byte(" HTTP/")); version >= 0 {
		head = head[:version]
	}
	return string(head)
}

// lineOf is firstLine for a malformed HTTP/2 or HTTP/3 head.
func lineOf(h *http1.Head) string { return string(h.Method()) + " " + string(h.Target()) }

// Asked returns what a refused request asked for, as it was sent. head is x.Head, or the request that a proxy has described in it.
// A URL loses its scheme and authority, which may hold a password.
func (x *Exchange) Asked(head *http1.Head) (method, path, query string) {
	method, target := http1.View(head.Method()), http1.View(head.Target())
	if x.Malformed {
		method, target, _ = strings.Cut(x.rejected, " ")
	}
	if !http1.Token([]byte(method)) { // This is not HTTP.
		return "", "", ""
	}
	path, query, _ = strings.Cut(target, "?")
	if !strings.HasPrefix(path, "/") {
		_, rest, _ := strings.Cut(path, "://")
		path = ""
		if start := strings.IndexByte(rest, '/'); start >= 0 {
			path = rest[start:]
		}
	}
	return method, path, query
}
