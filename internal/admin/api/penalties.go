package api

import "weir/gateway/policy"

// The endpoints about the keys that are refused for a time because they have exceeded a limit.
var (
	ListPenalties = endpoint[PenaltiesQuery, Penalties](Spec{
		Pattern: "GET /api/v1/penalties",
		Role:    Viewer,
		Summary: "List the keys that are under a penalty",
		Headers: map[string]string{unreachableHeader: "The gateways that did not respond, and whose local penalties are not included."},
	})

	LiftPenalty = endpoint[LiftRequest, policy.KeyReset](Spec{
		Pattern: "DELETE /api/v1/penalties/{key}",
		Role:    Admin,
		Summary: "Lift a key's penalties, and reset the limits that it exceeded",
		Audit:   "lift penalty",
	})
)

// PenaltiesQuery selects penalties.
type PenaltiesQuery struct {
	Policy string `query:"policy" doc:"Return only this policy's penalties."`
	Search string `query:"search" doc:"Return only the keys that contain this text, in any letter case."`
	Limit  Limit  `query:"limit" default:"100" min:"1" doc:"The maximum number of penalties to return."`
}

// Penalties is a list of penalties.
type Penalties struct {
	Penalties []policy.Penalty `json:"penalties" doc:"The active penalties, newest first."`
	Total     int              `json:"total" doc:"The number of penalties that match, including those beyond the limit."`
}

// LiftRequest selects what LiftPenalty lifts.
type LiftRequest struct {
	Key    string `path:"key" doc:"The key as it is listed, or the values of the policy's dimensions joined by colons."`
	Policy string `query:"policy" doc:"Lift only this policy's penalty. Defaults to all policies."`
}
