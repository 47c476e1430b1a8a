package api

import "weir/internal/control/overlay"

// The endpoints that change some keys of a stored item, and keep the others as they were written.
var (
	AmendPolicy = endpoint[PolicyAmendment, *overlay.Result](Spec{
		Pattern: "PATCH /api/v1/policies/{name}",
		Role:    Admin,
		Summary: "Change some of a stored policy's settings, or exempt some requests from it",
		Audit:   "change policy",
		Stores:  true,
		Headers: revisionHeaders,
	})

	AmendSwitch = endpoint[SwitchAmendment, *overlay.Result](Spec{
		Pattern: "PATCH /api/v1/switches/{name}",
		Role:    Admin,
		Summary: "Change a feature flag's state or rollout percentage",
		Audit:   "change switch",
		Stores:  true,
		Headers: revisionHeaders,
	})
)

// PolicyAmendment asks to change a policy.
type PolicyAmendment struct {
	ItemPath
	Body overlay.PolicyChange `body:"json"`
}

// SwitchAmendment asks to change a switch.
type SwitchAmendment struct {
	ItemPath
	Body overlay.SwitchChange `body:"json"`
}
