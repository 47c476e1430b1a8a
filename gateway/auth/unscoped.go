package auth

import (
	"weir/gateway/request"
	"weir/gateway/verdict"
)

// checkUnscoped applies without_scopes to a caller whose credential can't have scopes.
func (a *attempt) checkUnscoped() verdict.Verdict {
	switch a.caller.Proof {
	case request.ByPassword, request.ByCertificate, request.ByService:
		if a.conf.WithoutScopes == "deny" {
			return a.checkScopes()
		}
	}
	return verdict.Verdict{}
}
