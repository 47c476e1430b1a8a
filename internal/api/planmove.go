package api

// MoveCustomers changes the plan of many customers.
var MoveCustomers = endpoint[PlanMoveRequest, MovedCustomers](Spec{
	Pattern: "POST /api/v1/plans/{name}/move",
	Role:    Admin,
	Summary: "Move all stored customers of a plan to another plan; it is safe to repeat",
	Audit:   "move customers",
	Headers: revisionHeaders,
	Slow:    true,
})

// PlanMoveRequest names the plan that the customers leave.
type PlanMoveRequest struct {
	Name string   `path:"name"`
	Body PlanMove `body:"json"`
}

// PlanMove says where the customers go, and when.
type PlanMove struct {
	To   string `json:"to"`
	From string `json:"from,omitempty"` // a date or time in usage.timezone, or a duration; default: now
}

// MovedCustomers is the response to a move.
type MovedCustomers struct {
	Moved    int      `json:"moved"`
	Warnings []string `json:"warnings,omitempty"`
}
