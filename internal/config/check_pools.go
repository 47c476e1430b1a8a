package config

import (
	"cmp"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/internal/base/printable"
	"weir/internal/config/faultkind"
	"weir/internal/match/route"
	"weir/internal/net/socket"
)

func (k *checker) checkPool(p *Pool, path string) {
	k.checkLoadMetric(p.LoadMetric, path+".load_metric")
	switch {
	case p.Demo != nil && len(p.Endpoints) > 0:
		k.fault(path+".demo", "a pool can have `demo` or `endpoints`, but not both: remove one")
	case p.Discovery != nil && (p.Demo != nil || len(p.Endpoints) > 0):
		k.fault(path+".discovery", "a pool can have only one of `discovery`, `endpoints` and `demo`: remove the others")
	case p.Discovery != nil:
		k.checkDiscovery(p.Discovery, path+".discovery")
	case p.Demo == nil && len(p.Endpoints) == 0:
		k.fault(path+".endpoints", "the pool has no endpoints; add `endpoints: [{address: \"127.0.0.1:9001\"}]`, or `demo: {}` for the built-in echo server")
	}
	if p.Demo != nil {
		k.checkRespond(p.Demo, path+".demo")
	}
	first := map[string]int{}
	for i, e := range p.Endpoints {
		at := fmt.Sprintf("%s.endpoints[%d].address", path, i)
		if e.Address == "" {
			continue // recorded as missing
		}
		name, problem := canonicalEndpoint(e.Address)
		if problem != "" {
			k.fault(at, "%s", problem)
			continue
		}
		if j, twice := first[name]; twice {
			k.fault(at, "%s appears twice, first on line %s: remove one, or give one a weight", quote(e.Address), k.line(fmt.Sprintf("%s.endpoints[%d].address", path, j)))
			continue
		}
		first[name] = i
	}
	switch {
	case p.HashOn != "":
		k.checkReference(path+".hash_on", "dimension", p.HashOn, &k.known.dimensions)
	case p.Balance == "ring_hash" || p.Balance == "maglev":
		k.fault(path+".hash_on", "is missing; `balance: %s` needs a dimension to hash, for example `hash_on: ip`", p.Balance)
	}
	if p.HashOverload > 0 && p.Balance != "ring_hash" {
		k.fault(path+".hash_overload", "applies only to `balance: ring_hash`: remove it, or change `balance`")
	}
	if c := p.AffinityCookie; c != nil && c.Name != "" && !isToken(c.Name) {
		k.fault(path+".affinity_cookie.name", "%s is not a valid cookie name: use letters, digits, _ and -", quote(c.Name))
	}
	k.checkPoolTLS(&p.TLS, path+".tls")
	switch {
	case p.Protocol == "h2" && !p.TLS.Enabled:
		k.fault(path+".protocol", "h2 is HTTP/2 over TLS%s", inFile("; add `tls: {enabled: true}`, or set `protocol: h2c` for HTTP/2 in plaintext"))
	case p.Protocol == "h2c" && p.TLS.Enabled:
		k.fault(path+".protocol", "h2c is HTTP/2 in plaintext%s", inFile("; set `protocol: h2` for HTTP/2 over TLS, or `tls: {enabled: false}`"))
	}
	k.checkHealth(&p.Health.Active, p.Protocol, path+".health.active")
	if p.Health.Active.Port != 0 && slices.ContainsFunc(p.Endpoints, func(e Endpoint) bool { return strings.HasPrefix(e.Address, "unix:") }) {
		k.fault(path+".health.active.port", "a Unix socket has no port: remove this key, or use TCP endpoints")
	}
	if problem := p.Breaker.problem(); problem != "" && p.own&breakerTimes != 0 { // else it is that of backpressure
		k.fault(path+".breaker.max_timeout", "%s", problem)
	}
	if k.given(path + ".breaker.statuses") {
		k.checkStatuses(&p.Breaker, path+".breaker.statuses")
	}
	if k.c.poolNeverAges(p) && !k.faults.paths["backpressure.queue.aging"] {
		advice := phrase{fileOnly: ": increase this timeout, lower `aging`, or remove `aging` to use the default", kind: faultkind.NeedsSection}
		k.fault(path+".connections.queue_timeout", "%s must be longer than backpressure.queue.aging (%s), or aging never takes effect%s",
			printable.ExactDuration(*p.Connections.QueueTimeout), printable.ExactDuration(k.c.Aging(p)), advice)
	}
	k.checkRetryOn(p.Retry.On, path+".retry.on")
	if at := path + ".connections.idle"; p.Connections.Idle > p.Connections.Max && k.given(at) {
		k.fault(at, "%d is greater than `max` (%d): lower `idle`, or increase `max`", p.Connections.Idle, p.Connections.Max)
	}
}

// canonicalEndpoint returns one spelling for all addresses of the same endpoint, or says what is wrong with the address.
func canonicalEndpoint(text string) (name, problem string) {
	if file, ok := socket.UnixPath(text); ok {
		if len(file) > socket.MaxUnixPath {
			return "", fmt.Sprintf("the socket path is %d bytes long, but the limit is %d: use a shorter path", len(file), socket.MaxUnixPath)
		}
		return filepath.Clean(file), ""
	}
	addr, problem := parseAddress(text, true)
	switch {
	case problem == "":
		return addr.ip() + ":" + strconv.Itoa(addr.port), ""
	case strings.HasPrefix(text, "unix:"), strings.HasPrefix(text, "/"), strings.HasSuffix(text, ".sock"):
		return "", quote(text) + " is not a valid address: use \"unix:/run/app.sock\" for a Unix socket, with its absolute path"
	}
	return "", problem
}

func (k *checker) checkPoolTLS(t *PoolTLS, path string) {
	k.checkPair(path+".cert", t.Cert, path+".key", t.Key)
	k.checkRoots(path+".ca", t.CA)
	k.checkServerName(path+".server_name", t.ServerName)
	k.checkSubjectAltNames(t, path+".subject_alt_names")
	unused := *t != PoolTLS{Enabled: t.Enabled}
	if unused && !t.Enabled && !k.given(path+".enabled") {
		k.fault(path+".enabled", "requests would be sent in plaintext; set `enabled: true`, or `enabled: false` to keep these settings without using them")
	}
}

// maxSubjectAltNames bounds the names that a pool accepts in its endpoints' certificates.
const maxSubjectAltNames = 64

func (k *checker) checkSubjectAltNames(t *PoolTLS, path string) {
	names := listOrNil(t.SubjectAltNames)
	if len(names) > 0 && t.InsecureSkipVerify {
		k.fault(path, "the names are not checked, because insecure_skip_verify accepts any certificate: remove one of the two settings")
	}
	if len(names) > maxSubjectAltNames {
		k.fault(path, "there are %d names, but a pool can have at most %d: remove some", len(names), maxSubjectAltNames)
		return
	}
	for i, name := range names {
		u, err := url.Parse(name)
		isURI := err == nil && (u.Scheme == "urn" || (u.Scheme != "" && u.Host != ""))
		if !isURI && route.ParseHost(name) != nil {
			k.fault(fmt.Sprintf("%s[%d]", path, i), "%s is neither a DNS name nor a URI: use a value such as api.example.com or spiffe://example.com/api", quote(name))
		}
	}
}

func (k *checker) checkHealth(a *ActiveHealth, protocol, path string) {
	switch {
	case a.GRPC == nil:
	case a.Path != "":
		k.fault(path+".grpc", "a health check can use `path` or `grpc`, but not both: remove one")
	case k.given(path + ".expect"):
		k.fault(path+".expect", "does not apply to gRPC health checks, which always expect SERVING: remove it")
	case a.Scheme == "http":
		k.fault(path+".scheme", "a gRPC health check needs HTTP/2, but http means HTTP/1.1: remove this key, or use `path` instead of `grpc`")
	case protocol != "h2" && protocol != "h2c":
		k.fault(path+".grpc", "gRPC needs HTTP/2, but the pool's protocol is %s; set `protocol: h2c` for HTTP/2 in plaintext, or h2 with `tls: {enabled: true}`", protocol)
	}
	if a.Path != "" {
		k.checkURLPath(path+".path", a.Path)
	}
	if _, err := ParseStatuses(a.Expect); err != nil {
		k.fault(path+".expect", "%v", err)
	}
	k.checkProbeFields(a, path)
}

// checkProbeFields checks the Host and the header fields of probes.
func (k *checker) checkProbeFields(a *ActiveHealth, path string) {
	if a.Path == "" && a.GRPC == nil && (a.Host != "" || len(a.Headers) > 0) && !k.given(path+".path") {
		k.fault(path+".path", "is missing, so no probes are sent: set a path such as /healthz")
	}
	if a.Host != "" {
		_, withPort := parseAddress(a.Host, true)
		_, without := parseAddress(a.Host+":80", true)
		if withPort != "" && without != "" {
			k.fault(path+".host", "%s is not a valid host: use a value such as api.internal or api.internal:8080", quote(a.Host))
		}
	}
	for i, h := range a.Headers {
		at := fmt.Sprintf("%s.headers[%d]", path, i)
		switch name := strings.ToLower(h.Name); {
		case name == "host" || name == ":authority":
			k.fault(at+".name", "the Host header cannot be set here; remove it, and set `host: %s` on the health check", quote(h.Value))
		case name == "content-type" && a.GRPC != nil:
			k.fault(at+".name", "a gRPC probe always uses application/grpc: remove this header")
		default:
			k.checkHeaderName(at+".name", h.Name, "")
		}
		k.checkText(at+".value", h.Value)
		if strings.Contains(strings.ReplaceAll(h.Value, "$${", ""), "${") {
			k.fault(at+".value", "dimensions are not available in health checks: use an uppercase ${NAME} for an environment variable, or $${ to escape it")
		}
	}
}

// StatusRange is the status codes From to To, both included.
type StatusRange struct{ From, To int }

// ParseStatuses reads health.active.expect: 200, 200-399, or several with commas.
func ParseStatuses(text string) ([]StatusRange, error) {
	var ranges []StatusRange
	for part := range strings.SplitSeq(text, ",") {
		from, to, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			to = from
		}
		a, okA := parseStatus(from)
		b, okB := parseStatus(to)
		if !okA || !okB {
			return nil, fmt.Errorf("%s is not a valid list of status codes: use a value such as 200, 200-399 or 200,204", quote(text))
		}
		if a > b {
			return nil, fmt.Errorf("the range %s is reversed: use %d-%d", quote(strings.TrimSpace(part)), b, a)
		}
		ranges = append(ranges, StatusRange{a, b})
	}
	return ranges, nil
}

func parseStatus(s string) (int, bool) {
	n, err := strconv.Atoi(s)
	return n, err == nil && isDigits(s) && len(s) == 3 && n >= 100 && n <= 599
}

var retryCauses = []string{"connect", "reset", "timeout", "grpc-cancelled", "grpc-deadline-exceeded", "grpc-internal", "grpc-resource-exhausted", "grpc-unavailable"}

func (k *checker) checkRetryOn(on []string, path string) {
	for i, cause := range on {
		at := fmt.Sprintf("%s[%d]", path, i)
		if code, ok := parseStatus(cause); ok && code < 400 {
			k.fault(at, "%d is not an error status: use a status code from 400 to 599", code)
		} else if !ok && !slices.Contains(retryCauses, cause) {
			advice := cmp.Or(didYouMean(cause, retryCauses), ": use connect, reset, timeout, a status code such as 503, or grpc-unavailable")
			k.fault(at, "%s is not a valid retry condition%s", quote(cause), advice)
		}
	}
}
