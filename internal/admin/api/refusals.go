package api

import "time"

// ListRefusals is the endpoint that says whom the policies have refused.
var ListRefusals = endpoint[RefusalsQuery, Refusals](Spec{
	Pattern: "GET /api/v1/refusals",
	Role:    Viewer,
	Summary: "List whom the policies have refused in the last 14 days, on all gateways",
})

// RefusalsQuery selects refusals.
type RefusalsQuery struct {
	Key    string `query:"key" doc:"Return only the refusals of this key, this value of a dimension, or this customer. A secret is found by its value or its hash."`
	Policy string `query:"policy" doc:"Return only this policy's refusals."`
	At     string `query:"at" doc:"Return only the refusals within a minute of this RFC 3339 time. With 'key', a row also counts the refusals that it has in the 12 hours before and after."`
	Since  string `query:"since" doc:"Return only the refusals of this last period, such as 2h or 7d. Defaults to 14d. Can't be combined with 'at'."`
	Limit  Limit  `query:"limit" default:"100" min:"1" doc:"The maximum number of rows to return."`
}

// Refusals is a list of refusals.
type Refusals struct {
	Rows    []Refusal       `json:"refusals" doc:"With a key, one row for each run of refusals without a pause of over 5 minutes, latest first. Otherwise one row for each key and limit, most refused first."`
	Total   int             `json:"total" doc:"The number of rows that match, including those beyond the limit."`
	Others  []OtherRefusals `json:"others" doc:"The refusals in this period that have no row, because too many different keys were refused. They can belong to any key."`
	Missing []string        `json:"missing" doc:"The gateways whose refusals are not included, because they are down, gone or too old."`
	Notes   []string        `json:"notes,omitempty" doc:"Other reasons why refusals may be missing."`
}

// Refusal is the requests of one key that one limit has refused.
type Refusal struct {
	Key             string    `json:"key" doc:"The key, with secret values hashed. It is * for a policy without dimensions."`
	Customer        string    `json:"customer,omitempty" doc:"The customer that sent the requests, if known."`
	Policy          string    `json:"policy" doc:"The policy's name."`
	First           time.Time `json:"first" doc:"The minute of the first refusal."`
	Last            time.Time `json:"last" doc:"The minute of the last refusal."`
	Count           uint64    `json:"count" doc:"The number of refusals."`
	Mode            string    `json:"mode" doc:"enforce if the requests were refused, or shadow if they would have been."`
	Reason          string    `json:"reason" doc:"limited; stream_paused or stream_closed for a limit on messages; store_unavailable if Redis was down; or bad_request if the policy could not read the request in shadow mode."`
	Limit           int64     `json:"limit" doc:"The limit that applied, in units. For an adaptive policy, it is the lowest one that applied."`
	ConfiguredLimit int64     `json:"configured_limit,omitempty" doc:"The configured limit, if an adaptive policy had changed it."`
	Burst           int64     `json:"burst" doc:"The configured burst size, in units."`
	Window          string    `json:"window,omitempty" doc:"The period that the limit applied to, if the policy has one."`
	Currency        string    `json:"currency,omitempty" doc:"Present if the policy charges prices. Its units are then millionths of this currency."`
	Source          string    `json:"source" doc:"Where the limit came from: policy, override, plan, customer (a custom limit), penalty, adaptive, or request (a descriptor from Envoy)."`
}

// OtherRefusals is a policy's refusals that have no row of their own.
type OtherRefusals struct {
	Policy string    `json:"policy" doc:"The policy's name."`
	First  time.Time `json:"first" doc:"The minute of the first refusal."`
	Last   time.Time `json:"last" doc:"The minute of the last refusal."`
	Count  uint64    `json:"count" doc:"The number of refusals."`
	Mode   string    `json:"mode" doc:"enforce or shadow."`
}
