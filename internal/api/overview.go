package api

import (
	"encoding/json"
	"math"
	"strings"

	"weir/gateway/policy"
	"weir/overview"
)

// The endpoints about how the fleet is doing, and what keys have spent.
var (
	GetStatus = endpoint[None, overview.Status](Spec{
		Pattern: "GET /api/v1/status",
		Role:    Viewer,
		Summary: "Say what is wrong in the fleet",
	})

	GetHistory = endpoint[None, overview.History](Spec{
		Pattern: "GET /api/v1/history",
		Role:    Viewer,
		Summary: "Show the traffic of the last 15 minutes",
	})

	ListKeys = endpoint[KeysQuery, []*overview.Key](Spec{
		Pattern: "GET /api/v1/keys",
		Role:    Viewer,
		Summary: "List the most refused keys, or the fullest",
		Headers: map[string]string{unreachableHeader: "The gateways that are left out."},
	})

	GetSpending = endpoint[SpendingQuery, Spending](Spec{
		Pattern: "GET /api/v1/metrics",
		Role:    Viewer,
		Summary: "Show what a key has spent or, without a key, the gateway's totals",
	})

	ResetKey = endpoint[ResetRequest, policy.KeyReset](Spec{
		Pattern: "DELETE /api/v1/keys/{key}",
		Role:    Admin,
		Summary: "Refund what a key has spent",
		Audit:   "reset key",
	})
)

// ResetRequest selects what ResetKey clears.
type ResetRequest struct {
	Key    string `path:"key"`
	Policy string `query:"policy" doc:"Only this policy. Default: all, except for quotas that never renew."`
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
	Policy string `query:"policy" doc:"Only the keys of this policy."`
	Sort   string `query:"sort" default:"refused" enum:"refused,used"`
	Limit  Limit  `query:"limit" default:"100" min:"1"`
	Fleet  bool   `query:"fleet" doc:"Policies with scope: local also have the other gateways' keys, in one item for each key."`
}

// Fullest reports whether the keys are sorted by how much they have used.
func (q KeysQuery) Fullest() bool { return q.Sort == "used" }

// SpendingQuery names a key, or none.
type SpendingQuery struct {
	Key string `query:"key" doc:"Without it, the response is a summary."`
}

func (q *SpendingQuery) validate(c *Call) error {
	if keys := c.r.URL.Query()["key"]; len(keys) > 1 || len(keys) == 1 && q.Key == "" {
		return BadRequest("Name one key, or leave key out for a summary.")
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
