package gateway

import (
	"net/http"
	"slices"

	"weir/gateway/request"
	"weir/gateway/request/modelapi"
	"weir/gateway/transform"
	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
)

// This file serves the routes with api. Each metered call gets a copy of its route, which reads and changes the body as that call needs.

// compileModelCalls makes those copies. The route must be complete.
func (g *Gateway) compileModelCalls(s *Snapshot, r *Route) (err error) {
	r.apis = modelapi.Named(r.Conf.APIs())
	if r.Conf.OmitStreamOptions {
		r.apis = r.apis.WithoutStreamOptions()
	}
	r.byCall = map[*modelapi.Call]*Route{}
	for _, call := range r.apis.Calls() {
		if call.Free {
			continue
		}
		conf := *r.Conf
		edits := &conf.Request.JSON
		edits.Set = slices.Concat(edits.Set, call.Edit.Set)
		edits.Remove = slices.Concat(edits.Remove, call.Edit.Remove)

		own := *r
		if own.Recode, err = recode.Compile(s.Conf, &conf, s.Rules, &g.recoding, g.hub); err != nil {
			return err
		}
		own.body = r.body.ForModelCall(call, edits)
		r.byCall[call] = &own
	}
	return nil
}

// findModelCall finds out which call of its route's APIs a request is, and refuses one whose tokens can't be counted.
func (m *Match) findModelCall(r *request.Request) verdict.Verdict {
	sent := transform.Outgoing{Route: m.Route.Transform, Request: r}
	r.Scratch = sent.AppendPath(r.Scratch[:0])
	r.ModelCall = m.Route.apis.Find(sent.SentMethod(), r.Scratch)
	if r.Upgrade || r.OverridesMethod() {
		r.ModelCall = modelapi.Unknown
	}
	if r.Upgrade {
		return unmeteredUpgrade
	}
	if r.ModelCall == modelapi.Unknown {
		return unmetered
	}
	if own := m.Route.byCall[r.ModelCall]; own != nil {
		m.Route = own
	}
	if name := r.ModelCall.Hider(r); name != "" {
		return verdict.Bad(name + " is not allowed, because the response must report its tokens")
	}
	return verdict.Verdict{}
}

var unmetered = verdict.Verdict{
	Reason: verdict.Forbidden,
	Detail: "this method and path are not available, because the gateway cannot count the tokens that they use",
}

// After a 426, clients such as Codex use plain HTTP at once. They retry any other status for several seconds.
var unmeteredUpgrade = verdict.Verdict{
	Reason: verdict.Forbidden,
	Status: http.StatusUpgradeRequired,
	Detail: "the gateway cannot count tokens on a WebSocket, so use plain HTTP requests",
}
