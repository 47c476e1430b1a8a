package gateway

import (
	"weir/gateway/internal/modelapi"
	"weir/gateway/request"
	"weir/gateway/transform"
	"weir/gateway/verdict"
)

// findModelCall finds out which call of some APIs a request is, and refuses one whose tokens can't be counted. changes is its route's.
func findModelCall(r *request.Request, apis modelapi.Set, changes *transform.Route) verdict.Verdict {
	sent := transform.Outgoing{Route: changes, Request: r}
	r.Scratch = sent.AppendPath(r.Scratch[:0])
	r.ModelCall = apis.Find(sent.SentMethod(), r.Scratch)
	if r.Upgrade || r.OverridesMethod() {
		r.ModelCall = modelapi.Unknown
	}
	if r.ModelCall == modelapi.Unknown {
		return unmetered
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
