package request

import (
	"bytes"
	"math"
	"net/netip"
	"slices"
	"strings"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/match/route"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/tls"
)

// MaxHops is how many gateways may be chained. A request that has passed that many is in a loop.
const MaxHops = 9

// Identify finds out who the client is, and gives the request its id and trace. The head may be empty.
func (r *Request) Identify() {
	r.FromClient = true
	r.Client, r.HTTPS = r.Conn.Remote.Addr().Unmap(), r.Conn.Secure || r.Conn.Offloaded
	if r.Trusted = r.Rules.isTrusted(r.Client); r.Trusted {
		// X-Forwarded-For and X-Forwarded-Proto count, and Forwarded where they are missing.
		var room [4]string
		client, proto, isHidden := r.Rules.forwardedClient(r.Client, r.appendValues(room[:0], http1.Forwarded))
		if list := r.appendValues(room[:0], http1.XForwardedFor); len(list) > 0 {
			client, isHidden = r.Rules.clientAddr(r.Client, list)
		}
		r.Client, r.Hidden = client, isHidden
		if v, ok := r.Known(http1.XForwardedProto); ok {
			proto, _, _ = strings.Cut(v, ",")
		}
		switch strings.ToLower(strings.TrimSpace(proto)) {
		case "https", "wss":
			r.HTTPS = true
		case "http", "ws":
			r.HTTPS = false
		}
		if id, _ := r.Known(http1.XRequestID); len(id) <= len(r.id) && plainID(id) {
			r.idLen = copy(r.id[:], id)
		}
	}
	if r.idLen == 0 {
		r.idLen = len(telemetry.AppendRequestID(r.id[:0]))
	}
	r.readTrace()
	if v, _ := r.Head.Get(http1.WeirHops); len(v) == 1 && v[0]-'0' <= MaxHops {
		r.Hops = v[0] - '0'
	}
}

func (r *Request) appendValues(dst []string, name http1.Known) []string {
	for i := range r.Head.Fields {
		if r.Head.Fields[i].Known == name {
			dst = append(dst, http1.View(r.Head.Value(i)))
		}
	}
	return dst
}

func plainID(s string) bool {
	for i := 0; i < len(s); i++ {
		if c := s[i]; c <= ' ' || c >= 0x7f || strings.IndexByte("\"\\;,", c) >= 0 {
			return false
		}
	}
	return s != ""
}

// ReadTarget checks method and Host, splits the request target (RFC 9112, section 3.2) and normalises the path.
func (r *Request) ReadTarget() verdict.Verdict {
	target, method := r.Head.Target(), http1.View(r.Head.Method())
	r.method = method
	if method == "CONNECT" || method == "TRACE" {
		return verdict.Verdict{Reason: verdict.BadRequest, Status: 405, Detail: method + " is not supported"}
	}
	if miscased(method) {
		return verdict.Bad("methods are case-sensitive: use uppercase")
	}
	authority, hasHost := r.Head.Get(http1.Host)
	if hasHost && !r.SetHost(authority) {
		return verdict.Bad(http1.BadHost.Error())
	}
	if string(target) == "*" && method == "OPTIONS" {
		r.path, r.NormalPath, r.SentPath = "*", "*", "*"
		return verdict.Verdict{}
	}
	if target[0] != '/' { // absolute form
		scheme, rest, _ := bytes.Cut(target, []byte("://"))
		if len(rest) == 0 || !http1.EqualFold(scheme, "http") && !http1.EqualFold(scheme, "https") {
			return verdict.Bad("the request target must be a path or an HTTP URL")
		}
		authority, target = rest, []byte("/")
		if i := bytes.IndexAny(rest, "/?"); i >= 0 {
			authority, target = rest[:i], append(target, bytes.TrimPrefix(rest[i:], target)...)
		}
		if !hasHost && !r.SetHost(authority) {
			return verdict.Bad(http1.BadHost.Error())
		}
		if !strings.EqualFold(r.Authority, http1.View(authority)) {
			return verdict.Bad("the host in the request target does not match the Host header")
		}
	}
	if err := r.SetTarget(target); err != nil {
		return verdict.Bad(err.Error())
	}
	return verdict.Verdict{}
}

// SetTarget sets the paths and the query from a target in origin form. SetHost comes first, if at all.
// If only a route with raw_path would accept the path, the error is in Irregular, and whoever finds the route must apply it.
func (r *Request) SetTarget(target []byte) error {
	if i := bytes.IndexByte(target, '?'); i >= 0 {
		target, r.RawQuery, r.HasQuery = target[:i], http1.View(target[i+1:]), true
	}
	if r.rewritten == nil {
		r.rewritten = make([]byte, 0, 256)
	}
	p, err := route.Normalize(r.rewritten[len(r.rewritten):], target)
	normal, resolved := http1.View(p), http1.View(p)
	if err == nil && !bytes.Equal(p, target) {
		resolved = http1.View(route.ResolveDots(p[len(p):], target)) // p is a copy, with room behind it
	}
	if r.Rules != nil && r.Rules.HasRawPaths {
		r.Irregular = irregularPath(http1.View(target), normal, resolved, err)
	}
	if err != nil {
		if r.Irregular == nil {
			return err
		}
		normal, resolved = r.Irregular.Literal, r.Irregular.Sent
	}
	r.path, r.NormalPath, r.SentPath = normal, normal, resolved
	return nil
}

// SetHost sets Authority and Host, and reports whether the authority is well-formed.
func (r *Request) SetHost(authority []byte) bool {
	last := &r.lastHost
	if len(authority) == 0 || !bytes.Equal(authority, last.authority) { // Most requests have the host of the one before.
		host, isLower, ok := splitHost(authority)
		if !ok {
			return false
		}
		if n := len(host) - 1; n > 0 && host[n] == '.' {
			host = host[:n]
		}
		*last = checkedHost{append(last.authority[:0], authority...), len(host), isLower}
	}
	r.Authority = http1.View(authority)
	r.host = r.Authority[:last.hostLen]
	r.rewritten = r.rewritten[:0]
	if !last.isLower {
		r.lowerHost()
	}
	return true
}

// checkedHost is a well-formed authority.
type checkedHost struct {
	authority []byte
	hostLen   int // without the port and a final dot
	isLower   bool
}

// lowerHost replaces the host with a copy in lower case.
func (r *Request) lowerHost() {
	r.rewritten = append(slices.Grow(r.rewritten, 256), r.host...)
	for i, c := range r.rewritten {
		if 'A' <= c && c <= 'Z' {
			r.rewritten[i] = c | 0x20
		}
	}
	r.host = http1.View(r.rewritten)
}

// splitHost checks an authority (RFC 3986, section 3.2, without user info) and returns it without its port.
// If isLower, the host has no capital letter.
func splitHost(b []byte) (host []byte, isLower, ok bool) {
	if len(b) == 0 || len(b) > 255+len(":65535") {
		return nil, false, false
	}
	var n int
	if b[0] == '[' {
		n = ipv6Len(b)
	} else {
		n, isLower = http1.HostLen(b)
	}
	return b[:n], isLower, n > 0 && isPort(b[n:])
}

// ipv6Len returns the length of the address in brackets that b begins with, or 0.
func ipv6Len(b []byte) int {
	i := bytes.IndexByte(b, ']')
	if i < 0 {
		return 0
	}
	if a, err := netip.ParseAddr(string(b[1:i])); err != nil || !a.Is6() || a.Zone() != "" {
		return 0
	}
	return i + 1
}

// isPort reports whether b may follow a host: it is empty, a colon, or a colon and a port.
func isPort(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	port := 0
	for _, c := range b[1:] {
		digit := c - '0'
		port = port*10 + int(digit)
		if digit > 9 || port > math.MaxUint16 {
			return false
		}
	}
	return b[0] == ':' && (len(b) == 1 || port > 0)
}

// Match returns the first rule of t that matches, or -1, and whether the path has an encoded slash. It sets what Path returns.
// For a CORS preflight, announced is the method of the request to come; otherwise it is "".
func (r *Request) Match(t *route.Table, announced string) (rule int, slashed bool) {
	r.announced, r.path = announced, r.NormalPath
	if strings.IndexByte(r.path, '%') >= 0 {
		if slashed = strings.Contains(r.path, route.EncodedSlash); !r.Rules.keepEscapes {
			r.path = route.Fold(r.path)
		}
	}
	if rule = t.Match(r); slashed {
		// The endpoint may read %2F as a slash. A route that matches only that reading gets the request, or /admin%2Fusers would
		// bypass the limits of /admin/*.
		kept, decoded := r.path, route.DecodeSlashes(r.path)
		r.path = decoded
		other := t.Match(r)
		if r.path = kept; other >= 0 && !t.Matches(other, r) {
			rule = other
		}
		r.path = decoded
	}
	r.announced = ""
	return rule, slashed
}

// Lookalikes follows Match, and returns the rules that the request misses only by the spelling of its path.
func (r *Request) Lookalikes(s *route.Spellings, taken int, announced string) []route.Lookalike {
	if s == nil {
		return nil
	}
	r.announced = announced
	found := s.Find(r, taken)
	if decoded := r.path; found == nil && decoded != r.NormalPath && strings.Contains(r.NormalPath, route.EncodedSlash) {
		r.path = r.NormalPath // the endpoint may keep %2F within its segment
		found = s.Find(r, taken)
		r.path = decoded
	}
	r.announced = ""
	return found
}

// SetPath changes what Path returns. It implements route.Respellable.
func (r *Request) SetPath(path string) { r.path = path }

// AnnouncedFields returns the names, in lower case, of the header fields that a preflight asks to send.
func (r *Request) AnnouncedFields() []string {
	list, _ := r.Header("access-control-request-headers")
	return strings.FieldsFunc(strings.ToLower(list), func(c rune) bool { return c == ',' || c == ' ' || c == '\t' })
}

// Announces implements route.Preflight.
func (r *Request) Announces(name string) bool {
	return r.announced != "" && slices.Contains(r.AnnouncedFields(), name)
}

// Parse returns the request that an HTTP/1 head describes, as if it had come over conn. It is for requests that are only asked about.
func Parse(rules *Rules, conn *tls.Conn, head string) (*Request, verdict.Verdict) {
	r := &Request{Facts: Facts{Rules: rules, Head: new(http1.Head), Conn: conn, Peer: new(PeerText), Start: mono.Now(), Bodiless: true}}
	r.Head.Reset()
	if n, fault := r.Head.ParseRequest([]byte(head), http1.Limits{Bytes: len(head), Fields: 1 << 15}); n == 0 {
		r.Head.Reset()
		r.Identify()
		return r, verdict.Bad(fault.Error())
	}
	r.Identify()
	return r, r.ReadTarget()
}
