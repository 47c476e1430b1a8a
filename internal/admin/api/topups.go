package api

import "time"

// The endpoints of top-ups, which add to a customer's quota.
var (
	CreateTopUp = endpoint[TopUpCreation, TopUp](Spec{
		Pattern:      "POST /api/v1/customers/{name}/top-ups",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Add units to a customer's quota; requests with the same ID are applied only once",
		Audit:        "top up",
		Stores:       true,
		Headers:      revisionHeaders,
	})

	CancelTopUp = endpoint[TopUpPath, TopUp](Spec{
		Pattern:      "POST /api/v1/customers/{name}/top-ups/{id}/cancel",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Cancel a top-up, for example after a refund; the top-up's ID can't be reused",
		Audit:        "cancel top-up",
		Stores:       true,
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
	Policy string   `json:"policy" doc:"The quota policy that the top-up applies to."`
	Units  int64    `json:"units" doc:"The number of units that the top-up adds."`
	ID     NonEmpty `json:"id,omitempty" doc:"An idempotency key that makes the request safe to retry. Without it, every request adds units."`
}

// TopUpPath names a top-up.
type TopUpPath struct {
	CustomerPath
	ID string `path:"id" doc:"The top-up's ID."`
}

// TopUp is a top-up as the API shows it.
type TopUp struct {
	ID       string    `json:"id" doc:"The top-up's ID."`
	Policy   string    `json:"policy" doc:"The quota policy that the top-up applies to."`
	Units    int64     `json:"units" doc:"The number of units that the top-up adds."`
	Currency string    `json:"currency,omitempty" doc:"Present if the quota charges prices. The units are then millionths of this currency."`
	State    string    `json:"state" doc:"The top-up's state: active, ended (expired) or canceled."`
	Created  time.Time `json:"created" doc:"When the top-up was created."`
	Until    time.Time `json:"until,omitzero" doc:"When the top-up expires. Omitted if the quota never renews."`
	Repeated bool      `json:"repeated,omitempty" doc:"Whether a top-up with this ID already existed, in which case no units were added."`
	Warnings []string  `json:"warnings,omitempty" doc:"Warnings about the request or its result."`
}

func (t *TopUp) warnings() *[]string { return &t.Warnings }
