package gateway

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"weir/gateway/auth"
	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/tls"
)

// This file serves the forward auth of nginx, ingress-nginx, Traefik and Caddy. The proxy lets a request pass on any 2xx, so only
// letPass may send one.

// serveForwardAuth admits and charges the request that a proxy describes. A route's redirect or fixed error goes to the client.
func (x *exchange) serveForwardAuth() verdict.Verdict {
	r, listener := &x.request, x.client.Listener
	if v := x.snapshot.AdmitAtListener(r, listener.Name); v.Refuses() {
		return v
	}
	by := auth.Entrance{Decides: true, NoPreflights: listener.RefusePreflights || !isBare(r)}
	r.Bare = !by.NoPreflights
	admitted := x.admit(by)
	if p := r.Irregular; p != nil && !x.isRaw && r.SentPath != p.Sent {
		return dotsRefused
	}
	if admitted.Refuses() {
		return admitted
	}
	if v := refuseDeceivingFields(r); v.Refuses() {
		return v
	}
	if body := x.Route.body; body != nil && !x.Preflight && body.Plan(r, x.snapshot.Blocks, nil).Enforced {
		x.relay.Failure = "the route reads the request body, which forward auth does not send; see the ignore_body setting"
		return verdict.Verdict{Reason: verdict.Internal, Detail: x.relay.Failure}
	}
	if v := x.bill.Charge(x.Route.policies, r, x.client); v.Refuses() {
		return v
	}
	if x.bill.IsPaced() {
		if v := x.bill.KeepApart(policy.Spacing{}, x.client); v.Refuses() {
			return v
		}
	}
	if x.Route.turnsAway() {
		return x.answerItself()
	}
	if fixed := x.Route.CertainRefusal(r); fixed != nil && !x.Preflight {
		return x.answerByEntry(fixed)
	}
	if x.Route.Switches != nil {
		x.Route.Switches.Decide(r)
	}
	return x.letPass()
}

// isBare reports whether an OPTIONS request has none of what a browser leaves out of a preflight. The proxy sends a preflight on
// whole, and its endpoint must find nothing in it to act on.
func isBare(r *request.Request) bool {
	if r.Method() != http.MethodOptions {
		return false
	}
	has := func(name string) bool { return r.Head.Next(name, 0) >= 0 }
	length, _ := r.Header("content-length")
	hasContent := cmp.Or(length, "0") != "0" || has("content-type")
	hasCredential := has("authorization") || has("cookie") || r.TokenField() != ""
	return !hasContent && !hasCredential && !r.OverridesMethod()
}

// family names, in lower case, the fields in which a proxy describes its client's request. A proxy passes on a client's fields of
// another family, so those mean nothing.
type family struct{ method, target, host string }

var (
	nginxFamily     = family{"x-original-method", "x-original-uri", "host"}
	forwardedFamily = family{"x-forwarded-method", "x-forwarded-uri", "x-forwarded-host"}
	ingressFamily   = family{"x-original-method", "x-original-url", "host"} // see readOriginalURL
)

func familyOf(proxy string) family {
	switch proxy {
	case config.DecideNginx:
		return nginxFamily
	case config.DecideIngressNginx:
		return ingressFamily
	}
	return forwardedFamily
}

// readOriginalURL splits the URL that ingress-nginx joins from the scheme, the client's Host field and the request target.
//
// An absolute request target can name another host than the Host field, and nginx then routes by the target. So the recipe calls
// /?host=$host, and that host wins. called is the target of the proxy's own request.
func readOriginalURL(url, called string) (host, target string, https, ok bool) {
	scheme, rest, _ := strings.Cut(url, "://")
	i := strings.IndexAny(rest, "/?#")
	if scheme != "http" && scheme != "https" || i < 0 || rest[i] != '/' {
		return "", "", false, false
	}
	_, routed, _ := strings.Cut(called, "?host=")
	return cmp.Or(routed, rest[:i]), rest[i:], scheme == "https", true
}

// missingIn returns the name of a field that a proxy's request lacks or repeats, or "". Only X-Forwarded-For may be repeated.
func (f family) missingIn(h *http1.Head) string {
	const clients = "x-forwarded-for"
	for _, name := range [...]string{f.method, f.target, f.host, clients} {
		i := h.Next(name, 0)
		if i < 0 || len(h.Value(i)) == 0 {
			return name
		}
		if name != clients && h.Next(name, i+1) >= 0 {
			return name
		}
	}
	return ""
}

// compileServiceFields finds the fields in which authentication services tell endpoints who calls. Another proxy's routes have no
// pool, so those of all routes count.
func (s *Snapshot) compileServiceFields() {
	for _, name := range auth.ServiceFields(s.Conf, func(*config.Route) bool { return true }) {
		name = strings.ToLower(name)
		s.Rules.GuardName(name)
		s.serviceFields = append(s.serviceFields, name)
	}
}

// described is the memory of a rebuilt request, which its exchange reuses.
type described struct {
	text []byte
	head http1.Head
	conn tls.Conn // without the proxy's certificate, which proves nothing about its client
}

// rebuildRequest replaces the proxy's request by the one that it describes, and reads its target.
func (x *exchange) rebuildRequest() verdict.Verdict {
	r, asked := &x.request, x.request.Head
	if !r.Trusted {
		return verdict.Verdict{Reason: verdict.Blocked, Detail: "only trusted_proxies may call this listener", Close: true}
	}
	f := familyOf(x.client.Listener.Decide)
	if missing := f.missingIn(asked); missing != "" {
		x.relay.Failure = "the proxy must send exactly one " + missing + " header, as in the example configuration for " + x.client.Listener.Decide
		if f != ingressFamily && ingressFamily.missingIn(asked) == "" {
			x.relay.Failure += "; for ingress-nginx, set `decide` to `ingress-nginx`"
		}
		return verdict.Verdict{Reason: verdict.Internal, Detail: x.relay.Failure}
	}
	method := asked.Value(asked.Next(f.method, 0))
	target := http1.View(asked.Value(asked.Next(f.target, 0)))
	host := http1.View(asked.Value(asked.Next(f.host, 0)))
	if f == ingressFamily {
		var ok bool
		if host, target, r.HTTPS, ok = readOriginalURL(target, http1.View(asked.Target())); !ok {
			return verdict.Bad("X-Original-URL must have a scheme, a host and a path")
		}
	}

	if x.described == nil {
		x.described = new(described)
	}
	d := x.described
	b := append(append(append(d.text[:0], method...), ' '), target...)
	b = append(append(append(b, " HTTP/1.1\r\nHost: "...), host...), "\r\n"...)
	for i := range asked.Fields {
		if field := &asked.Fields[i]; !field.Hop && field.Known != http1.Host {
			b = asked.AppendField(b, i)
		}
	}
	d.text = append(b, "\r\n"...)
	d.head.Reset()
	if n, fault := d.head.ParseRequest(d.text, http1.Limits{Bytes: len(d.text), Fields: len(asked.Fields) + 1}); n == 0 {
		return verdict.Bad(fault.Error())
	}
	d.conn = tls.Conn{Remote: r.Conn.Remote, Local: r.Conn.Local, Secure: r.HTTPS}
	r.Head, r.Conn = &d.head, &d.conn
	r.Upgrade = false
	r.UpgradeIfListed = false
	r.Bodiless = false // it is unknown, so no preflight passes for having none

	if v := r.ReadTarget(); v.Refuses() {
		return v
	}
	return x.refuseDeception(target)
}

// refuseDeception refuses what weir would mend before it sent the request on. The proxy won't, and its endpoint could then serve
// another path or caller than the limits have seen.
func (x *exchange) refuseDeception(target string) verdict.Verdict {
	r := &x.request
	mayBeRaw := r.Irregular != nil && strings.HasPrefix(target, "/") // serveForwardAuth decides once the route is known.
	if v := refuseDots(r, target); v.Refuses() && !mayBeRaw {
		return v
	}
	for _, name := range x.snapshot.serviceFields {
		if r.Head.Next(name, 0) >= 0 {
			return verdict.Bad("only the authentication service may set " + name)
		}
	}
	return verdict.Verdict{}
}

// refuseDeceivingFields refuses the header fields that weir would drop. It follows admission, which spares those that nothing reads.
func refuseDeceivingFields(r *request.Request) verdict.Verdict {
	for i := range r.Head.Fields {
		if r.Deceives(i) {
			return verdict.Bad(fmt.Sprintf("the header %.64q is repeated, or the endpoint could mistake it for one that weir relies on", r.Head.Name(i)))
		}
	}
	return verdict.Verdict{}
}

// refuseDots refuses a target with dot segments, which the asker's endpoint may leave unresolved.
func refuseDots(r *request.Request, target string) verdict.Verdict {
	if path, _, _ := strings.Cut(target, "?"); path != r.SentPath {
		return dotsRefused
	}
	return verdict.Verdict{}
}

var dotsRefused = verdict.Bad("the request target must be a path without . or .. segments")

// turnsAway reports whether the route answers every request with a redirect or an error.
func (r *Route) turnsAway() bool {
	return r.Conf.Redirect != nil || r.Conf.Respond != nil && r.Conf.Respond.Status >= http.StatusMultipleChoices
}

// letPass tells the proxy to send the request on, with the fields for its endpoint and its client.
func (x *exchange) letPass() verdict.Verdict {
	h := x.begin(http.StatusOK)
	h.Add("Cache-Control", "no-store")
	x.relay.AddDecision(h)
	x.relay.AddLimits(h)
	x.addServiceFields(h)
	return x.reply(h, nil)
}

// addServiceFields adds the fields that an authentication service has for the client.
//
// nginx can read only one Set-Cookie field: it ignores further ones, or joins them with commas. For a recipe that expects it, the
// second cookie is therefore sent as Weir-Cookie-2, and so on.
func (x *exchange) addServiceFields(h *http1.Head) {
	service := x.request.Credentials.Service
	if service == nil || !x.numbersCookies() {
		x.relay.AddServiceFields(h)
		return
	}
	cookies := 0
	for _, f := range service.Client {
		name := f.Name
		if name == "Set-Cookie" {
			cookies++
			if cookies > 1 {
				name = "Weir-Cookie-" + strconv.Itoa(cookies)
			}
		}
		h.Add(name, f.Value)
	}
}

func (x *exchange) numbersCookies() bool {
	if !x.forNginx() {
		return false
	}
	form, _ := x.request.Header("weir-cookies")
	return form == "numbered" || x.client.Listener.Decide == config.DecideIngressNginx
}

// statusForProxy returns the status under which the proxy passes on a response. nginx makes a 500 of anything but 2xx, 401 and 403.
func (x *exchange) statusForProxy(status int) int {
	if x.forNginx() && status >= http.StatusMultipleChoices && status != http.StatusUnauthorized {
		return http.StatusForbidden
	}
	return status
}

func (x *exchange) forNginx() bool {
	if !x.forwardAuth {
		return false
	}
	proxy := x.client.Listener.Decide
	return proxy == config.DecideNginx || proxy == config.DecideIngressNginx
}

// addBodyField repeats the JSON of a refusal in a field, because nginx does not read the body.
func (x *exchange) addBodyField(h *http1.Head, body []byte) {
	if x.forNginx() {
		h.Add("Weir-Body", strings.TrimSuffix(http1.View(body), "\n"))
	}
}
