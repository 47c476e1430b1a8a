package api

// MoveCustomers changes the plan of many customers.
var MoveCustomers = endpoint[PlanMoveRequest, MovedCustomers](Spec{
	Pattern: "POST /api/v1/plans/{name}/move",
	Role:    Admin,
	Summary: "Move all stored customers from one plan to another; safe to retry",
	Audit:   "move customers",
	Stores:  true,
	Headers: revisionHeaders,
	Slow:    true,
})

// PlanMoveRequest names the plan that the customers leave.
type PlanMoveRequest struct {
	Name string   `path:"name" doc:"The plan to move customers from."`
	Body PlanMove `body:"json"`
}

// PlanMove says where the customers go, and when.
type PlanMove struct {
	To   string `json:"to" doc:"The plan to move the customers to."`
	From string `json:"from,omitempty" doc:"When the plan takes effect: a date or time in usage.timezone, or a duration from now. Defaults to now."`
}

// MovedCustomers is the response to a move.
type MovedCustomers struct {
	Moved    int      `json:"moved" doc:"The number of customers that were moved."`
	Warnings []string `json:"warnings,omitempty" doc:"Warnings about the request or its result."`
}
