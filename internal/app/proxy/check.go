package proxy

import (
	"cmp"
	"fmt"

	"weir/gateway"
	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/config"
)

// never is the retry_after_ms of a check that waiting does not help.
const never = -2

// limits implements api.BatchLimits.
type limits struct {
	gateway *gateway.Gateway
	learn   func(policies ...string) // catches up with the control store if one is unknown
}

var _ api.BatchLimits = limits{}

func (l limits) CheckFault(r api.CheckRequest) error {
	endpoint := r.Metadata["endpoint"]
	if err := policy.CheckEndpoint(endpoint); err != nil && !l.gateway.Snapshot().Rules.MayPassRaw(endpoint) {
		return fmt.Errorf("endpoint: %w", err)
	}
	if err := policy.CheckHeaders(r.Headers); err != nil {
		return config.Fault{Path: "headers", Message: err.Error()}
	}
	if len(r.Policies) > 0 {
		l.learn(r.Policies...)
	}
	if err := l.gateway.Snapshot().Policies.CheckNames(r.Policies); err != nil {
		return config.Fault{Path: "policies", Message: err.Error()}
	}
	return nil
}

func (l limits) Check(r api.CheckRequest) api.CheckResult {
	return checkResult(r, l.gateway.Snapshot().Check(checkQuestion(r)))
}

func (l limits) CheckAll(checks []api.CheckRequest) []api.CheckResult {
	questions := make([]policy.CheckQuestion, len(checks))
	for i, r := range checks {
		questions[i] = checkQuestion(r)
	}
	results := make([]api.CheckResult, len(checks))
	for i, answer := range policy.CheckAll(questions, l.gateway.Snapshot().Check) {
		results[i] = checkResult(checks[i], answer)
	}
	return results
}

func checkQuestion(r api.CheckRequest) policy.CheckQuestion {
	q := policy.CheckQuestion{Key: r.Key, Metadata: r.Metadata, Policies: r.Policies, ByCost: r.Tokens == nil}
	q.Body = []byte(r.Body)
	q.Listener = r.Listener
	q.Headers = r.Headers
	q.Customer, q.APIKey = r.Customer, r.APIKey
	q.EmptyCredential = r.EmptyCredential
	if r.Tokens != nil {
		q.Tokens = *r.Tokens
	}
	return q
}

func checkResult(r api.CheckRequest, answer policy.CheckAnswer) api.CheckResult {
	result := api.CheckResult{
		Allowed:      answer.Allowed,
		Key:          r.Key,
		Limit:        answer.Limit,
		Remaining:    answer.Decision.Left,
		ResetAfterMS: policy.Millis(answer.Decision.Reset),
		WaitMS:       policy.Millis(answer.Wait),
		Unknown:      answer.Unknown,
		Skipped:      answer.Skipped,
		Headers:      answer.Fields,
		Decisions:    make([]api.CheckDecision, 0, len(answer.Decisions)),
		Customer:     answer.Caller.CustomerName(),
		Plan:         answer.Caller.Plan,
		KeyID:        answer.Caller.KeyID,
		Block:        answer.Block,
	}
	switch refusal := answer.Refusal; {
	case refusal.Refuses():
		result.Reason = refusal.Reason.String() + "; " + refusal.Detail
		result.Status = refusal.HTTPStatus()
		result.RetryAfterMS = cmp.Or(refusal.RetryAfter()*1000, never)
	case !answer.Allowed:
		result.Reason = fmt.Sprintf("limited; policy=%q", answer.Policy)
		result.Status = answer.Status
		result.RetryAfterMS = policy.Millis(answer.Decision.Retry)
	case answer.Policy == "":
		result.Reason = "no policy applies"
	}
	for _, d := range answer.Decisions {
		if answer.Allowed && answer.Policy == "" && d.Limit == policy.Unlimited {
			result.Limit, result.Remaining = policy.Unlimited, policy.Unlimited
			result.Reason = ""
		}
		one := api.CheckDecision{Policy: d.Policy, Level: d.Level, Allowed: d.Allowed, Limit: d.Limit, Remaining: d.Left, Mode: d.Mode}
		if !d.Allowed {
			one.Cost = d.Cost
		}
		if d.Action != "reject" {
			one.Action = d.Action
		}
		result.Decisions = append(result.Decisions, one)
	}
	return result
}
