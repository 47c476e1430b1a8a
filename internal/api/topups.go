package api

import "time"

// The endpoints of top-ups, which add to a customer's quota.
var (
	CreateTopUp = endpoint[TopUpCreation, TopUp](Spec{
		Pattern:      "POST /api/v1/customers/{name}/top-ups",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Add units to a customer's quota, once for each id",
		Audit:        "top up",
		Headers:      revisionHeaders,
	})

	CancelTopUp = endpoint[TopUpPath, TopUp](Spec{
		Pattern:      "POST /api/v1/customers/{name}/top-ups/{id}/cancel",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Take back a top-up, as after a refund; its id stays taken",
		Audit:        "cancel top-up",
		Headers:      revisionHeaders,
	})
)

// TopUpCreation asks for a top-up.
type TopUpCreation struct {
	CustomerPath
	Body NewTopUp `body:"json"`
}

// NewTopUp describes a top-up to make.
type NewTopUp struct {
	Policy string   `json:"policy"`
	Units  int64    `json:"units"`
	ID     NonEmpty `json:"id,omitempty"` // It makes the call safe to repeat. Without it, each call adds.
}

// TopUpPath names a top-up.
type TopUpPath struct {
	CustomerPath
	ID string `path:"id"`
}

// TopUp is a top-up as the API shows it.
type TopUp struct {
	ID       string    `json:"id"`
	Policy   string    `json:"policy"`
	Units    int64     `json:"units"`
	State    string    `json:"state"` // active, ended or canceled
	Created  time.Time `json:"created"`
	Until    time.Time `json:"until,omitzero"`     // It is absent if the quota never renews.
	Repeated bool      `json:"repeated,omitempty"` // The id was known, so this call added nothing.
	Warnings []string  `json:"warnings,omitempty"`
}

func (t *TopUp) warnings() *[]string { return &t.Warnings }
