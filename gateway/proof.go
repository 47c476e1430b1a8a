package gateway

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"weir/gateway/auth"
	"weir/gateway/relay/tunnel"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// This file holds what the pipeline does about proof, beside the step itself.

// recheckEvery is how often the callers of open tunnels and streams are checked again.
const recheckEvery = time.Second

// activeAuth returns nil before the first configuration.
func (g *Gateway) activeAuth() *auth.Set {
	if s := g.Snapshot(); s != nil {
		return s.Auth
	}
	return nil
}

// recheckCallers does the periodic work of auth until ctx ends. It measures the rates of wrong proofs, follows the password
// files, and ends the tunnels and streams of callers that have lost their right.
func (g *Gateway) recheckCallers(ctx context.Context) {
	for backoff.Beat(ctx, recheckEvery) {
		if s := g.Snapshot(); s != nil {
			g.auth.Tick(mono.Now())
			s.Auth.FollowFiles()
			g.reviewStreams()
		}
	}
}

// reviewStreams waits for a running Install, so that no stream is judged under a listener's former name.
func (g *Gateway) reviewStreams() {
	g.installing.Lock()
	defer g.installing.Unlock()
	s := g.Snapshot()
	g.tunnels.Review(s.Rules, s.judgeStream)
}

// judgeStream takes the request of an open tunnel or stream through the steps of Admit again, and says why it must end. Its route
// may have been renamed, or another may take it now. If none does, the request is judged by its caller alone.
func (s *Snapshot) judgeStream(r *request.Request, listener string) tunnel.Ending {
	var a Admission
	r.Route = ""
	a.Match, _ = s.Match(r)
	if a.Internal != nil || s.AdmitAtListener(r, listener).Refuses() || s.admitAddress(r, &a).Refuses() {
		return tunnel.Blocked
	}
	if why := s.judgeGuards(r, &a.Match); why != tunnel.NotEnded {
		return why
	}
	if why := s.judgeCaller(r, &a); why != tunnel.NotEnded {
		return why
	}

	route, token := a.Route, r.VerifiedToken()
	switch {
	case route == nil:
		if r.Caller.Proof == request.ByPassword { // its user's removal would go unnoticed
			return tunnel.Revoked
		}
	case route.WantsToken && token != nil && token.Expired(time.Now()):
		return tunnel.Revoked
	case route.Conf.OnlyRefuses() && route.Conf.Respond.Status < http.StatusInternalServerError: // a maintenance page takes no right away
		return tunnel.Revoked
	}
	return tunnel.NotEnded
}

// judgeGuards checks a stream's proofs for the other routes whose auth applies to it, such as those in guards_of.
func (s *Snapshot) judgeGuards(r *request.Request, m *Match) (why tunnel.Ending) {
	for _, other := range m.others() {
		if other.Auth == nil || m.Route == nil || other.sameAuth(m.Route) {
			continue
		}
		holds := func() bool {
			why = s.judgeCaller(r, &Admission{Match: Match{Route: other}})
			return why == tunnel.NotEnded
		}
		if !r.RecheckProof(other.Conf.Name, holds) {
			return why
		}
	}
	return tunnel.NotEnded
}

// judgeCaller checks a stream's current proof, and the blocks and plan of its caller.
func (s *Snapshot) judgeCaller(r *request.Request, a *Admission) tunnel.Ending {
	switch {
	case !s.Auth.Holds(r, a.provingAuth()):
		return tunnel.Revoked
	case !s.authorize(r, a).Refuses():
		return tunnel.NotEnded
	case a.Block != nil:
		return tunnel.Blocked
	}
	return tunnel.Revoked
}

// provingAuth returns the auth that names the request's caller, or nil.
func (m *Match) provingAuth() *auth.Route {
	if m.Route != nil && m.Route.Auth != nil {
		return m.Route.Auth
	}
	for _, other := range slices.Backward(m.others()) {
		if other.Auth != nil {
			return other.Auth
		}
	}
	return nil
}

// relayPreflight answers a CORS preflight with the endpoint's status and CORS fields. The request had no proof, so it gets
// nothing else: an endpoint that ignores the method may have sent its content.
func (x *exchange) relayPreflight() verdict.Verdict {
	from := x.relay.Response
	h := x.begin(from.Status)
	for i := range from.Fields {
		const prefix = "access-control-"
		name := from.Name(i)
		isCORS := len(name) > len(prefix) && http1.EqualFold(name[:len(prefix)], prefix)
		if (isCORS || http1.EqualFold(name, "vary")) && !x.Route.Transform.Response.Drops(name) {
			h.AddFrom(from, i)
		}
	}
	x.relay.Discard()
	x.relay.AddFields(h)
	return x.reply(h, nil)
}

// title returns a refusal's reason in words.
func (x *exchange) title(v verdict.Verdict) string {
	switch {
	case v == unmeteredUpgrade:
		return "WebSocket not supported"
	case v.Reason != verdict.Unauthenticated || x.request.Caller.Proof == request.NotAsked:
		return v.Reason.Title()
	case v.Status != 0:
		return "Authentication unavailable"
	}
	return "Authentication required"
}

// addChallenge adds WWW-Authenticate to a refusal that needs it, unless the route sets its own.
func (x *exchange) addChallenge(h *http1.Head, v verdict.Verdict) {
	if x.Route != nil && slices.Contains(x.Route.Transform.Refusal.Drop, "www-authenticate") {
		return
	}
	if h.Next("www-authenticate", 0) >= 0 {
		return
	}
	found := &x.request.Credentials
	for _, challenge := range found.Challenge {
		h.Add("WWW-Authenticate", challenge)
	}
	if v.HTTPStatus() == http.StatusUnauthorized && found.Challenge == nil && !found.Service.Refuses() {
		h.Add("WWW-Authenticate", `Bearer error="invalid_token"`)
	}
}

// describeCaller names the caller in a log entry. A name that usage.hash lists is hashed.
func (x *exchange) describeCaller(e *entry) {
	r := &x.request
	secret := x.snapshot.secretCaller
	shown := func(isSecret bool, value string) string {
		if at := len(e.text); value != "" && isSecret {
			e.text = x.snapshot.Policies.Payers.AppendHash(e.text, value)
			return http1.View(e.text[at:])
		}
		return value
	}
	e.Auth = r.Caller.Proof.String()
	e.Customer = shown(secret.customer, cmp.Or(r.Caller.Name, r.Caller.CustomerName()))
	e.Plan = shown(secret.plan, r.Caller.Plan)
	e.KeyID = shown(secret.keyID, r.Caller.KeyID)
}
