package auth

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/credential"
	"weir/internal/base/identity"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/internal/remote/outbound"
	"weir/limiter"
)

const (
	maxServiceConns  = 1024     // to one service; further calls wait for one, within their timeout
	maxServiceHeader = 64 << 10 // bytes of a response's head
	maxServiceBody   = 64 << 10 // bytes of a refusal's body; a longer one is left out
)

// refusalFields are the fields of a service's refusal that the client gets.
var refusalFields = []string{
	"Location", "Set-Cookie", "Www-Authenticate", "Retry-After", "Content-Type", "Content-Encoding", "Content-Language",
}

// service is a forward-auth service. It is safe for concurrent use.
type service struct {
	conf   *config.ForwardAuth
	sent   []string // the client's fields that it gets, in lower case
	poster *outbound.Poster
	health *health
	grants grantCache
}

// service returns the service with these settings. One that the previous set has keeps its connections and its cache.
func (s *Set) service(c *config.ForwardAuth, previous *Set) (*service, error) {
	header := config.HTTPHeader(c.Headers)
	id := identity.Of(*c, header) // c prints its secrets redacted
	if known := cmp.Or(s.services[id], previous.services[id]); known != nil {
		s.services[id], s.health[known.health.name] = known, known.health
		return known, nil
	}
	u, err := url.Parse(c.URL)
	if err != nil {
		return nil, errors.New("forward.url is malformed")
	}
	log := s.registry.log
	secure, err := outbound.TLSConfig(outbound.TLSOptions{CA: c.CA, Cert: c.Cert, Key: c.Key, ServerName: c.ServerName, Log: log})
	if err != nil {
		return nil, err
	}
	name := u.Scheme + "://" + u.Host + u.EscapedPath()
	s.health[name] = cmp.Or(s.health[name], previous.health[name], &health{name: name, log: log})
	f := &service{conf: c, health: s.health[name]}
	for _, name := range c.RequestHeaders {
		f.sent = append(f.sent, strings.ToLower(name))
	}
	slices.Sort(f.sent)
	f.sent = slices.Compact(f.sent)
	f.poster = outbound.NewPoster(outbound.PostOptions{
		URL:         c.URL,
		Header:      header,
		TLS:         secure,
		Timeout:     c.Timeout,
		MaxResponse: maxServiceBody + 1,
	})
	t := f.poster.Transport
	t.Proxy = nil // like an endpoint, and the calls hold credentials
	t.MaxConnsPerHost, t.MaxIdleConnsPerHost = maxServiceConns, maxServiceConns
	t.MaxResponseHeaderBytes = maxServiceHeader
	s.services[id] = f
	return f, nil
}

// askService lets the route's service decide.
func (a *attempt) askService() verdict.Verdict {
	if a.dry {
		a.caller.Proof, a.caller.Plan = request.ByService, a.conf.DefaultPlan
		return verdict.Verdict{}
	}
	overrides := a.req.OverridingMethods(nil)
	if len(overrides) > 1 {
		return request.AmbiguousOverride
	}
	if len(overrides) == 1 { // The endpoint may honor the override or ignore it, so the service must allow both methods.
		unproven := a.caller
		if v := a.askAbout(overrides[0]); v.Refuses() {
			return v
		}
		a.caller = unproven
		a.req.Credentials.Service = nil
	}
	return a.askAbout(a.req.Method())
}

// askAbout asks the service about the request with one method.
func (a *attempt) askAbout(method string) verdict.Verdict {
	call, credentials := a.service.describe(a.req, method)
	sum := digestOf(call)
	a.req.Credentials.Call = sum
	if grant := a.service.grants.get(sum, mono.Now()); grant != nil {
		return a.admitGranted(grant)
	}

	guard, hasCredential := a.set.registry.guard, credentials != ""
	guessable := hasCredential && !guard.knows(credentials)
	var turn turn
	if guessable {
		if v := turn.await(guard.serviceGuesses, a.address()); v.Refuses() {
			return v
		}
	}
	response, err := a.service.call(call, sum)
	wrong := hasCredential && err == nil && response.Status == http.StatusUnauthorized
	if guessable && !wrong {
		turn.refund()
	}
	switch {
	case err != nil && a.conf.Forward.OnOutage == "open":
		return a.admitAnonymous()
	case err != nil:
		return unavailable("the authentication service is unavailable")
	case !response.Refuses():
		if guessable {
			guard.remember(credentials)
		}
		return a.admitGranted(response)
	}

	asksToLogIn := response.Status == http.StatusUnauthorized || response.Status < http.StatusBadRequest
	if asksToLogIn && a.conf.Optional && !hasCredential {
		return a.admitAnonymous()
	}
	if wrong {
		if v := guard.fail(a.address(), &a.set.failures); v.Refuses() {
			return v
		}
	}
	a.req.Credentials.Service = response
	if !asksToLogIn {
		return forbidden("the authentication service denied the request")
	}
	challenges := slices.ContainsFunc(response.Client, func(f request.Field) bool { return f.Name == "Www-Authenticate" })
	if response.Status == http.StatusUnauthorized && !challenges {
		a.req.Credentials.Challenge = a.challenges.missing
	}
	return verdict.Verdict{Reason: verdict.Unauthenticated, Detail: "the authentication service did not recognize the caller"}
}

// admitGranted admits a request that the service has let pass.
func (a *attempt) admitGranted(grant *request.ServiceResponse) verdict.Verdict {
	a.req.Credentials.Service = grant
	switch {
	case grant.Customer != "":
		return a.admitNamed(request.ByService, grant.Customer)
	case a.conf.UnknownCustomer == "deny":
		return forbidden("the authentication service did not identify a customer")
	}
	a.caller.Proof, a.caller.Plan = request.ByService, a.conf.DefaultPlan
	return verdict.Verdict{}
}

// describe returns the fields of the call about a request, and the credentials among them as one text, or "". Cookies don't
// count, since browsers also have some that prove nothing.
func (s *service) describe(r *request.Request, method string) (call []request.Field, credentials string) {
	uri, scheme := r.SentPath, "http"
	if r.HasQuery {
		uri += "?" + r.RawQuery
	}
	if r.HTTPS {
		scheme = "https"
	}
	call = []request.Field{
		{Name: "X-Forwarded-Method", Value: method},
		{Name: "X-Forwarded-Proto", Value: scheme},
		{Name: "X-Forwarded-Host", Value: r.Authority},
		{Name: "X-Forwarded-Uri", Value: uri},
		{Name: "X-Forwarded-For", Value: r.ClientText()},
	}
	own := len(call)
	for _, name := range s.sent {
		if slices.ContainsFunc(call[:own], func(f request.Field) bool { return strings.EqualFold(f.Name, name) }) {
			continue
		}
		if value, ok := r.Header(name); ok {
			call = append(call, request.Field{Name: name, Value: value})
			if name != "cookie" && credential.Named(name) {
				credentials += name + ": " + value + "\n"
			}
		}
	}
	return call, credentials
}

// digestOf returns the cache key of a call. It covers all that the service learns of the request.
func digestOf(call []request.Field) digest {
	var text []byte
	for _, f := range call {
		text = limiter.AppendPart(limiter.AppendPart(text, f.Name), f.Value)
	}
	return sha256.Sum256(text)
}

// call asks the service, and remembers a grant. The error says why there is no decision.
func (s *service) call(call []request.Field, sum digest) (*request.ServiceResponse, error) {
	header := make(http.Header, len(call))
	for _, f := range call {
		header.Set(f.Name, strings.Clone(f.Value)) // the transport may outlive the request's buffer
	}
	if credential.SignsInConnection(header.Get("Authorization")) {
		header.Set("Connection", "close")
	}
	got, err := s.poster.Call(context.Background(), http.MethodGet, s.conf.URL, header, nil)
	if err == nil && (got.Status < http.StatusOK || got.Status >= http.StatusInternalServerError) {
		err = fmt.Errorf("the service returned status %d", got.Status) // its body may quote the client's credential
	}
	if err != nil {
		s.health.failed(s.poster.Excerpt(err.Error()), mono.Now())
		return nil, err
	}
	s.health.answered()

	response := &request.ServiceResponse{Status: got.Status}
	if response.Refuses() {
		response.Client = fieldsOf(got.Header, refusalFields)
		if got.BodyErr == nil && len(got.Body) <= maxServiceBody && !http1.NoBody(got.Status) {
			response.Body = got.Body
		}
		return response, nil
	}
	response.Customer = got.Header.Get(s.conf.Customer)
	response.Endpoint = fieldsOf(got.Header, s.conf.ResponseHeaders)
	response.Client = fieldsOf(got.Header, []string{"Set-Cookie"})

	// A cookie is for one client, and others may send the same fields.
	forbidsStoring := strings.Contains(strings.ToLower(strings.Join(got.Header.Values("Cache-Control"), ",")), "no-store")
	if s.conf.Cache > 0 && len(response.Client) == 0 && !forbidsStoring {
		s.grants.put(sum, response, mono.Now().Add(s.conf.Cache))
	}
	return response, nil
}

// fieldsOf returns the fields of those names, spelled as net/http does.
func fieldsOf(h http.Header, names []string) (fields []request.Field) {
	for _, name := range names {
		name = http.CanonicalHeaderKey(name)
		for _, value := range h[name] {
			fields = append(fields, request.Field{Name: name, Value: value})
		}
	}
	return fields
}
