package gateway

import (
	"context"
	"net/http"
	"slices"
	"time"

	"weir/gateway/internal/auth"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/backoff"
	"weir/internal/http1"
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

// recheckCallers ends the tunnels and streams of callers that have lost their right, and follows the password files, until ctx ends.
func (g *Gateway) recheckCallers(ctx context.Context) {
	for backoff.Sleep(ctx, recheckEvery) {
		if s := g.Snapshot(); s != nil {
			g.tunnels.Recheck(g.Customers, s.Blocks, s.Rules, time.Now())
			s.Auth.FollowFiles()
		}
	}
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
	case v.Reason != verdict.Unauthenticated || x.request.Caller.Proof == request.NotAsked:
		return v.Reason.Title()
	case v.Status != 0:
		return "The caller can't be checked now"
	}
	return "The caller is not known"
}

// addChallenge adds WWW-Authenticate to a refusal that needs it, unless the route sets its own.
func (x *exchange) addChallenge(h *http1.Head, v verdict.Verdict) {
	if x.Route != nil && slices.Contains(x.Route.Transform.Refusal.Drop, "www-authenticate") {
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
	shown := func(dimension, value string) string {
		if at := len(e.text); value != "" && r.Rules.Secrets.Dimension(dimension) {
			e.text = x.snapshot.Policies.Payers.AppendHash(e.text, value)
			return http1.View(e.text[at:])
		}
		return value
	}
	e.Auth = r.Caller.Proof.String()
	e.Customer = shown("customer", r.Caller.Name)
	e.Plan = shown("plan", r.Caller.Plan)
	e.KeyID = shown("key_id", r.Caller.KeyID)
}
