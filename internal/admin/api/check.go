package api

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"weir/gateway/request/blocklist"
	"weir/internal/config"
)

// Check lets a service without a gateway in front spend against the limits. Spending needs the role checker, so that a
// dashboard's token can't use up a client's limit. A viewer may send checks of zero tokens.
var Check = endpoint[Checks, CheckResponse](Spec{
	Pattern:  "POST /api/v1/check",
	Role:     Viewer,
	Summary:  "Check a key against its limits; charging units requires the checker role",
	Statuses: []int{http.StatusOK, http.StatusTooManyRequests},
	MaxBody:  maxBatch,
})

// Checks is one check, or a batch of them.
type Checks struct {
	Listener string    `header:"Weir-Listener" doc:"The listener that received the request, for matching routes."`
	Body     CheckBody `body:"json"`
}

// validate refuses a dry run, which would spend like any other check.
func (*Checks) validate(c *Call) error {
	if c.r.URL.RawQuery == "" {
		return nil
	}
	for _, value := range c.r.URL.Query()["dry_run"] {
		if isDry, err := strconv.ParseBool(value); isDry || err != nil {
			return BadRequest(`A check does not support dry_run. To see what would happen, use POST /api/v1/explain, or send "tokens": 0.`)
		}
	}
	return nil
}

// CheckBody has either one check or a batch. A batch is charged in order, and is always answered with 200.
type CheckBody struct {
	*CheckRequest
	Checks []CheckRequest `json:"checks,omitzero" doc:"A batch of up to 1,000 checks, charged in order. Can't be combined with other fields. A valid batch always returns 200."`
}

// CheckResponse has either one result or a batch of them.
type CheckResponse struct {
	*CheckResult
	Results []CheckResult `json:"results,omitzero" doc:"The result of each check, in request order. Present only for a batch."`
}

// CheckRequest asks whether a key may spend. Metadata holds dimension values, and the path as endpoint.
type CheckRequest struct {
	Key      string            `json:"key,omitempty" doc:"The client's identifier, from 1 to 1,024 bytes. Optional if 'customer', 'api_key' or 'headers' is set."`
	Tokens   *int64            `json:"tokens,omitempty" doc:"The units to charge, from 0 to 1,000,000,000. Defaults to each policy's cost. Use 0 to read the remaining units."`
	Metadata map[string]string `json:"metadata,omitempty" doc:"Dimension values, by name. Use the name 'endpoint' for the request's path."`
	Headers  map[string]string `json:"headers,omitempty" doc:"Up to 100 request headers, which are interpreted as they would be for a proxied request."`
	Body     string            `json:"body,omitempty" doc:"The request's JSON or form body, as a string."`
	Policies []string          `json:"policies,omitempty" doc:"The names of up to 64 policies to charge, along with their parent policies at every level. Defaults to all policies that apply."`

	// One of these names a customer, whose plan then applies.
	Customer string `json:"customer,omitempty" doc:"The customer whose plan applies. Can't be combined with api_key."`
	APIKey   string `json:"api_key,omitempty" doc:"An API key that identifies the customer whose plan applies. Can't be combined with 'customer'."`

	Listener        string `json:"-"` // from the header Weir-Listener
	EmptyCredential bool   `json:"-"` // one of them was sent, but empty or null
}

// spends reports whether the answer may change what is left.
func (c CheckRequest) spends() bool { return c.Tokens == nil || *c.Tokens > 0 }

// CheckResult is the overall decision and each policy's. Limit, Remaining and ResetAfterMS come from the tightest policy. The server
// fills in Key.
type CheckResult struct {
	Allowed      bool            `json:"allowed" doc:"Whether the request is allowed."`
	Key          string          `json:"key" doc:"The key that was sent in the check."`
	Limit        int64           `json:"limit" doc:"The limit of the most restrictive policy, in units. -1 means unlimited."`
	Remaining    int64           `json:"remaining" doc:"The units remaining under the most restrictive policy. -1 means unlimited."`
	ResetAfterMS int64           `json:"reset_after_ms" doc:"Milliseconds until the limit fully resets. -1 means it resets when in-flight requests finish, and -2 means it never resets."`
	RetryAfterMS int64           `json:"retry_after_ms" doc:"Milliseconds until a retry can succeed. 0 means the request was allowed, -1 means retry after in-flight requests finish, and -2 means a retry will never succeed."`
	WaitMS       int64           `json:"wait_ms,omitempty" doc:"How long to wait before proceeding, in milliseconds. Set by policies whose action is 'queue'."`
	Reason       string          `json:"reason" doc:"Why the request was rejected. For an allowed request, this is either empty or a note that no policy applies."`
	Decisions    []CheckDecision `json:"decisions" doc:"The decision of each policy that applies."`
	Unknown      []string        `json:"unknown,omitempty" doc:"The metadata names that were ignored because they don't match a dimension."`

	Skipped map[string]string `json:"skipped,omitempty" doc:"Why each skipped policy does not apply, by policy name. Covers only policies named in the request."`
	Headers map[string]string `json:"headers,omitempty" doc:"The rate limit headers that the response to a proxied request would have."`

	Customer string `json:"customer,omitempty" doc:"The name of the customer, if one was identified."`
	Plan     string `json:"plan,omitempty" doc:"The customer's plan."`
	KeyID    string `json:"key_id,omitempty" doc:"The ID of the API key that was used."`
	Status   int    `json:"status,omitempty" doc:"The HTTP status that a proxied request would be rejected with. If omitted, a rejection uses 429."`

	Block *blocklist.View `json:"block,omitempty" doc:"The block that rejected the request, if any. Don't show the block's note to the client."`
}

// CheckDecision is one policy's decision. Level is 0 for a policy without a parent.
type CheckDecision struct {
	Policy    string `json:"policy" doc:"The policy's name."`
	Level     int    `json:"level" doc:"The policy's depth in its hierarchy. 0 means it has no parent."`
	Allowed   bool   `json:"allowed" doc:"Whether the request is within the policy's limit."`
	Limit     int64  `json:"limit" doc:"The limit that applies, in units. -1 means unlimited."`
	Remaining int64  `json:"remaining" doc:"The units remaining. -1 means unlimited."`
	Mode      string `json:"mode" doc:"The policy's mode: enforce, shadow or off."`
	Action    string `json:"action,omitempty" doc:"What the policy does with requests over the limit: queue or tag. Omitted if the policy rejects such requests."`
	Cost      int64  `json:"cost,omitempty" doc:"The units that were requested. Present only if they exceeded the limit."`
}

// Limits decides checks.
type Limits interface {
	// CheckFault validates a check's metadata and policies. Any error gives 422; a config.Fault names its own field.
	CheckFault(CheckRequest) error
	// Check charges the policies as a request with those dimensions would.
	Check(CheckRequest) CheckResult
}

// BatchLimits is Limits that can decide the independent checks of a batch at the same time.
type BatchLimits interface {
	Limits
	// CheckAll has the results of calling Check for each in order.
	CheckAll([]CheckRequest) []CheckResult
}

func checkAll(limits Limits, checks []CheckRequest) []CheckResult {
	if batcher, ok := limits.(BatchLimits); ok && len(checks) > 1 {
		return batcher.CheckAll(checks)
	}
	results := make([]CheckResult, len(checks))
	for i, check := range checks {
		results[i] = limits.Check(check)
	}
	return results
}

// CheckRoute returns the route of Check. If any check of a batch is invalid, none is charged.
func CheckRoute(limits Limits) Route {
	return Handle(Check, func(c *Call, x Checks) (CheckResponse, error) {
		checks := x.Body.Checks
		batch := x.Body.CheckRequest == nil
		if !batch {
			checks = []CheckRequest{*x.Body.CheckRequest}
		}
		if err := validateChecks(limits, checks, batch); err != nil {
			return CheckResponse{}, err
		}
		if c.who.Role < Checker && slices.ContainsFunc(checks, CheckRequest.spends) {
			return CheckResponse{}, c.forbid(`can only run checks with "tokens": 0. Charging units`, "checker or admin")
		}
		for i := range checks {
			checks[i].Listener = x.Listener
		}
		results := checkAll(limits, checks)
		for i, check := range checks {
			results[i].Key = check.Key
			if results[i].Decisions == nil {
				results[i].Decisions = []CheckDecision{}
			}
		}
		if batch {
			return CheckResponse{Results: results}, nil
		}
		c.showDecision(&results[0])
		return CheckResponse{CheckResult: &results[0]}, nil
	})
}

func validateChecks(limits Limits, checks []CheckRequest, batch bool) error {
	for i, check := range checks {
		err := limits.CheckFault(check)
		if err == nil {
			continue
		}
		fault, ok := errors.AsType[config.Fault](err)
		if !ok {
			fault = config.Fault{Path: "metadata", Message: err.Error()}
		}
		if batch {
			fault.Path = fmt.Sprintf("checks[%d].%s", i, fault.Path)
		}
		return &Problem{Status: http.StatusUnprocessableEntity, Detail: "A check is invalid. Nothing was charged.", Faults: []config.Fault{fault}}
	}
	return nil
}

// showDecision gives the response the status and the headers that a proxied request would get.
func (c *Call) showDecision(r *CheckResult) {
	for name, value := range r.Headers {
		c.Header()[name] = []string{value} // Set would respell RateLimit
	}
	if r.Allowed {
		return
	}
	c.status = http.StatusTooManyRequests
	if r.RetryAfterMS > 0 {
		c.Header().Set("Retry-After", strconv.FormatInt((r.RetryAfterMS-1)/1000+1, 10))
	}
}
