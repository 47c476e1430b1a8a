package api

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"weir/config"
	"weir/internal/blocklist"
)

// Check lets a service without a gateway in front spend against the limits. Spending needs the role checker, so that a
// dashboard's token can't use up a client's limit. A viewer may send checks of zero tokens.
var Check = endpoint[Checks, CheckResponse](Spec{
	Pattern:  "POST /api/v1/check",
	Role:     Viewer,
	Summary:  "Charge a key against the limits; spending needs the role checker",
	Statuses: []int{http.StatusOK, http.StatusTooManyRequests},
	MaxBody:  maxBatch,
})

// Checks is one check, or a batch of them.
type Checks struct {
	Body CheckBody `body:"json"`
}

// CheckBody has either one check or a batch. A batch is charged in order, and is always answered with 200.
type CheckBody struct {
	*CheckRequest
	Checks []CheckRequest `json:"checks,omitzero"`
}

// CheckResponse has either one result or a batch of them.
type CheckResponse struct {
	*CheckResult
	Results []CheckResult `json:"results,omitzero"`
}

// CheckRequest asks whether a key may spend. Metadata holds dimension values, and the path as endpoint.
type CheckRequest struct {
	Key      string            `json:"key,omitempty"`    // who: 1 to 1,024 bytes; not needed with Customer, APIKey or Headers
	Tokens   *int64            `json:"tokens,omitempty"` // 0 to 1,000,000,000; nil: each policy's cost; 0 spends nothing and tells what is left
	Metadata map[string]string `json:"metadata,omitempty"`
	Headers  map[string]string `json:"headers,omitempty"`  // up to 100 header fields of the request, read as at a listener
	Body     string            `json:"body,omitempty"`     // the request's JSON, as text
	Policies []string          `json:"policies,omitempty"` // up to 64; only these and their ancestors are charged

	// One of these names a customer, whose plan then applies.
	Customer string `json:"customer,omitempty"`
	APIKey   string `json:"api_key,omitempty"`

	Listener        string `json:"-"` // from the header Weir-Listener
	EmptyCredential bool   `json:"-"` // one of them was sent, but empty or null
}

// spends reports whether the answer may change what is left.
func (c CheckRequest) spends() bool { return c.Tokens == nil || *c.Tokens > 0 }

// CheckResult is the overall decision and each policy's. Limit, Remaining and ResetAfterMS come from the tightest policy. The server
// fills in Key.
type CheckResult struct {
	Allowed      bool            `json:"allowed"`
	Key          string          `json:"key"`
	Limit        int64           `json:"limit"`
	Remaining    int64           `json:"remaining"`
	ResetAfterMS int64           `json:"reset_after_ms"`
	RetryAfterMS int64           `json:"retry_after_ms"`    // 0: allowed; -1: when others are done; -2: it never will be
	WaitMS       int64           `json:"wait_ms,omitempty"` // allowed, after this long: a policy with action: queue
	Reason       string          `json:"reason"`
	Decisions    []CheckDecision `json:"decisions"`
	Unknown      []string        `json:"unknown,omitempty"` // names in the metadata that no dimension has, which mean nothing

	Skipped map[string]string `json:"skipped,omitempty"` // why a named policy does not apply, by its name
	Headers map[string]string `json:"headers,omitempty"` // the RateLimit fields that a request would get

	Customer string `json:"customer,omitempty"`
	Plan     string `json:"plan,omitempty"`
	KeyID    string `json:"key_id,omitempty"`
	Status   int    `json:"status,omitempty"` // what a request would get, if it is refused with another status than 429

	Block *blocklist.View `json:"block,omitempty"` // that refuses; its note is not for the caller
}

// CheckDecision is one policy's decision. Level is 0 for a policy without a parent.
type CheckDecision struct {
	Policy    string `json:"policy"`
	Level     int    `json:"level"`
	Allowed   bool   `json:"allowed"`
	Limit     int64  `json:"limit"`
	Remaining int64  `json:"remaining"`
	Mode      string `json:"mode"`
	Action    string `json:"action,omitempty"` // if another than reject
	Cost      int64  `json:"cost,omitempty"`   // the units that the policy refused
}

// Limits decides checks.
type Limits interface {
	// CheckFault validates a check's metadata and policies. Any error gives 422; a config.Fault names its own field.
	CheckFault(CheckRequest) error
	// Check charges the policies as a request with those dimensions would.
	Check(CheckRequest) CheckResult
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
			return CheckResponse{}, c.forbid(`may only look, with "tokens": 0; to spend`, "checker or admin")
		}
		results := make([]CheckResult, len(checks))
		for i, check := range checks {
			check.Listener = c.r.Header.Get("Weir-Listener")
			results[i] = limits.Check(check)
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
		return &Problem{Status: http.StatusUnprocessableEntity, Detail: "Nothing was spent.", Faults: []config.Fault{fault}}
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
