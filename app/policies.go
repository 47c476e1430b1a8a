package app

import (
	"errors"
	"fmt"

	"weir/admin"
	"weir/config"
	"weir/gateway/policy"
	"weir/overlay"
)

func (c controller) CheckFault(r admin.CheckRequest) error {
	if err := policy.CheckEndpoint(r.Metadata["endpoint"]); err != nil {
		return fmt.Errorf("endpoint: %w", err)
	}
	if err := c.a.gw.Snapshot().Policies.CheckNames(r.Policies); err != nil {
		return config.Fault{Path: "policies", Message: err.Error()}
	}
	return nil
}

func (c controller) Check(r admin.CheckRequest) admin.CheckResult {
	q := policy.CheckQuestion{Key: r.Key, Metadata: r.Metadata, Policies: r.Policies, ByCost: r.Tokens == nil}
	if r.Tokens != nil {
		q.Tokens = *r.Tokens
	}
	a := c.a.gw.Snapshot().Check(q)
	out := admin.CheckResult{Allowed: a.Allowed, Key: r.Key, Limit: a.Limit, Remaining: a.Decision.Left, ResetAfterMS: policy.Millis(a.Decision.Reset),
		WaitMS: policy.Millis(a.Wait), Unknown: a.Unknown, Skipped: a.Skipped, Headers: a.Fields,
		Decisions: make([]admin.CheckDecision, 0, len(a.Decisions))}
	switch {
	case !a.Allowed:
		out.Reason = fmt.Sprintf("limited; policy=%q", a.Policy)
		out.RetryAfterMS = policy.Millis(a.Decision.Retry)
	case a.Policy == "":
		out.Reason = "no policy applies"
	}
	for _, d := range a.Decisions {
		one := admin.CheckDecision{Policy: d.Policy, Level: d.Level, Allowed: d.Allowed, Limit: d.Limit, Remaining: d.Left, Mode: d.Mode}
		if !d.Allowed {
			one.Cost = d.Cost
		}
		if d.Action != "reject" {
			one.Action = d.Action
		}
		out.Decisions = append(out.Decisions, one)
	}
	return out
}

func (c controller) Usage(key string) (any, error) {
	u, err := c.a.overview.Usage(key)
	return u, notFound(err)
}

func (c controller) Summary() any { return c.a.overview.Summary() }

func (c controller) ResetKey(w *admin.Write, key string) (name string, view any, err error) {
	r, err := c.a.overview.Reset(key)
	if errors.Is(err, policy.ErrStoreDown) {
		return r.Key, nil, fmt.Errorf("%w: %w", admin.ErrUnavailable, err)
	} else if err != nil {
		return "", nil, notFound(err)
	}
	c.a.record(w, overlay.Change{Action: "reset key", Detail: r.Key}, nil)
	return r.Key, r, nil
}
