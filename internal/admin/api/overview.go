package api

import (
	"encoding/json"
	"math"
	"strings"

	"weir/gateway/policy"
	"weir/internal/monitor/overview"
)

// The endpoints about how the fleet is doing, and what keys have spent.
var (
	GetStatus = endpoint[None, overview.Status](Spec{
		Pattern: "GET /api/v1/status",
		Role:    Viewer,
		Summary: "Show the fleet's health and current problems",
	})

	GetHistory = endpoint[None, overview.History](Spec{
		Pattern: "GET /api/v1/history",
		Role:    Viewer,
		Summary: "Show traffic for the last 15 minutes",
	})

	ListKeys = endpoint[KeysQuery, []*overview.Key](Spec{
		Pattern: "GET /api/v1/keys",
		Role:    Viewer,
		Summary: "List the keys with the most rejections or the highest usage",
		Headers: map[string]string{unreachableHeader: "The gateways that did not respond and are not included."},
	})

	GetSpending = endpoint[SpendingQuery, Spending](Spec{
		Pattern: "GET /api/v1/metrics",
		Role:    Viewer,
		Summary: "Show a key's usage, or the gateway's totals if no key is given",
	})

	ResetKey = endpoint[ResetRequest, policy.KeyReset](Spec{
		Pattern: "DELETE /api/v1/keys/{key}",
		Role:    Admin,
		Summary: "Reset a key's limit counters",
		Audit:   "reset key",
	})
)

// ResetRequest selects what ResetKey clears.
type ResetRequest struct {
	Key    string `path:"key" doc:"The key to reset, such as acme:12345."`
	Policy string `query:"policy" doc:"Reset the key only for this policy. Defaults to all policies except quotas that never renew."`
}

const unreachableHeader = "Weir-Unreachable"

// SetUnreachable names the gateways that the response leaves out.
func (c *Call) SetUnreachable(gateways []string) {
	if len(gateways) > 0 {
		c.Header().Set(unreachableHeader, strings.Join(gateways, ", "))
	}
}

// Limit is how many items a list may have.
type Limit uint64

// Int returns the limit, or the largest 32-bit number if that is less.
func (n Limit) Int() int { return int(min(n, math.MaxInt32)) }

// KeysQuery selects keys.
type KeysQuery struct {
	Policy string `query:"policy" doc:"Return only the keys for this policy."`
	Sort   string `query:"sort" default:"refused" enum:"refused,used" doc:"The sort order, highest first: 'refused' sorts by rejection rate, and 'used' sorts by the fraction of the limit used."`
	Limit  Limit  `query:"limit" default:"100" min:"1" doc:"The maximum number of keys to return."`
	Fleet  bool   `query:"fleet" doc:"For policies with local scope, include keys from other gateways, combined into one item per key."`
}

// Fullest reports whether the keys are sorted by how much they have used.
func (q KeysQuery) Fullest() bool { return q.Sort == "used" }

// SpendingQuery names a key, or none.
type SpendingQuery struct {
	Key string `query:"key" doc:"The key to return usage for: a check's key, a policy's values joined by colons, or DIMENSION:VALUE. If omitted, the response is a summary for the gateway."`
}

func (q *SpendingQuery) validate(c *Call) error {
	if keys := c.r.URL.Query()["key"]; len(keys) > 1 || len(keys) == 1 && q.Key == "" {
		return BadRequest("Specify one non-empty key, or omit the `key` parameter to get a summary.")
	}
	return nil
}

// Spending is a key's usage or the gateway's summary. One of them is set.
type Spending struct {
	Usage   *policy.Usage
	Summary *policy.NodeSummary
}

// MarshalJSON sends the one that is set.
func (s Spending) MarshalJSON() ([]byte, error) {
	if s.Usage != nil {
		return json.Marshal(s.Usage)
	}
	return json.Marshal(s.Summary)
}

// UnmarshalJSON tells the two apart by the member "key".
func (s *Spending) UnmarshalJSON(b []byte) error {
	var probe struct{ Key *string }
	if err := json.Unmarshal(b, &probe); err != nil {
		return err
	}
	if probe.Key != nil {
		return json.Unmarshal(b, &s.Usage)
	}
	return json.Unmarshal(b, &s.Summary)
}

func (Spending) alternatives() []any { return []any{policy.Usage{}, policy.NodeSummary{}} }
