package admin

import (
	"encoding/json"
	"errors"

	"weir/config"
)

// Controller is the gateway as the API sees it. Its methods are called from many goroutines. What they return as any is
// marshalled as JSON and shown, so it must hold no secret in clear.
type Controller interface {
	Routes() any
	Pools() any
	Cluster() any
	Redis() any
	Config() any
	// Ready reports whether the gateway takes requests and, if not, why.
	Ready() (ok bool, why string)
	// Explain says what would become of a request, without effects. An error is the request's fault (400).
	Explain(ExplainRequest) (any, error)
	// Drain takes an endpoint out, gently; Undrain takes it back. An unknown pool or endpoint is an error that wraps
	// ErrNotFound and names those that are known.
	Drain(pool, endpoint string) error
	Undrain(pool, endpoint string) error
	// Validate checks a config file's text; name stands for the file in messages. Faults of the text are config.Faults.
	Validate(name string, body []byte) (warnings config.Faults, err error)
	// Reload loads the config file again on behalf of who. After an error the old configuration is in force.
	Reload(who string) (any, error)

	// Policies returns a list of what Policy returns of each.
	Policies() any
	// Policy returns a policy as it is in force, with its source, and its etag: text without quotes that is the same as long
	// as the policy is, and not "*" or empty. An unknown name is ErrNotFound.
	Policy(name string) (view any, etag string, err error)
	// CreatePolicy puts the policy of a text in force on behalf of who. Faults of the text are config.Faults, with "body" for
	// a file. ErrConflict, with the name: it is taken, whatever else is wrong with the text.
	CreatePolicy(who string, body []byte) (name string, view any, etag string, err error)
	// PutPolicy makes a text the policy of that name, which the text may leave out. An ifMatch other than "" is the etag that
	// the policy must have, or "*", which any policy has; if not, it is ErrPrecondition. ErrConflict: it is from the file.
	PutPolicy(who, name string, body []byte, ifMatch string) (created bool, view any, etag string, err error)
	// DeletePolicy removes a policy; ifMatch is as for PutPolicy. ErrNotFound: there is none. ErrConflict: it is from the file,
	// or the parent of another.
	DeletePolicy(who, name, ifMatch string) error

	// Backpressure returns what is in force, and the load.
	Backpressure() any
	// SetBackpressure puts the keys of a text in force on behalf of who, over what the file says, and returns what is in force then. Faults
	// of the text are config.Faults, with "body" for a file.
	SetBackpressure(who string, body []byte) (view any, err error)
	// DropBackpressure takes that back. ErrConflict: something that is in force needs it.
	DropBackpressure(who string) (view any, err error)

	// Purge forgets kept answers on behalf of who, here and at the other gateways: by is url, prefix, tag or all. ErrInvalid: value is
	// not what by names.
	Purge(who, by, value string) (view any, err error)

	// CheckFault says what is wrong with a check's metadata, or nothing: a client's fault (422).
	CheckFault(CheckRequest) error
	// Check spends, or looks, as a request with those dimensions would.
	Check(CheckRequest) CheckResult
	// Usage returns what a key spent. ErrNotFound: nothing is known of it.
	Usage(key string) (any, error)
	// Summary returns what the gateway saw, and its busiest keys.
	Summary() any
	// ResetKey gives a key back what it spent, on behalf of who. name is what the key is called where it is shown: of a secret value
	// not the value. ErrNotFound: nothing is known of it.
	ResetKey(who, key string) (name string, view any, err error)
}

// What a Controller's errors wrap. A client is told the whole text.
var (
	ErrNotFound     = errors.New("not found")                                       // nothing has the name given: 404
	ErrConflict     = errors.New("conflict")                                        // 409
	ErrPrecondition = errors.New("it is not, or no longer, what If-Match asks for") // 412
	ErrInvalid      = errors.New("it can't be understood")                          // 400
	ErrUnavailable  = errors.New("not possible now")                                // 503
)

// CheckRequest asks whether somebody may spend. Metadata gives dimensions their values, and endpoint is the path.
type CheckRequest struct {
	Key      string            `json:"key"`              // who: 1 to 1,024 bytes
	Tokens   *int64            `json:"tokens,omitempty"` // 0 to 1,000,000,000; nil: 1; 0 spends nothing and tells what is left
	Metadata map[string]string `json:"metadata,omitempty"`
}

// spends reports whether the answer may change what is left.
func (c CheckRequest) spends() bool { return c.Tokens == nil || *c.Tokens > 0 }

// CheckResult is the answer: of all policies together, and of each. Limit, Remaining and ResetAfterMS are those of the
// tightest. Key is filled in by the Server.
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
}

// CheckDecision is what one policy says. Level is its depth: 0 without a parent.
type CheckDecision struct {
	Policy    string `json:"policy"`
	Level     int    `json:"level"`
	Allowed   bool   `json:"allowed"`
	Limit     int64  `json:"limit"`
	Remaining int64  `json:"remaining"`
	Mode      string `json:"mode"`
	Action    string `json:"action,omitempty"` // if another than reject
}

// ExplainRequest is a request to be explained. Method is GET by default; URL is absolute or a path; Remote is the
// address of the client (with a port or without), by default that of the caller.
type ExplainRequest struct {
	Method  string            `json:"method"`
	URL     string            `json:"url"`
	Headers map[string]Values `json:"headers"`
	Remote  string            `json:"remote"`
}

// Values are the values of a header field. In JSON a single one may stand without brackets.
type Values []string

// UnmarshalJSON takes a string or a list of strings.
func (v *Values) UnmarshalJSON(b []byte) error {
	var one string
	if json.Unmarshal(b, &one) == nil {
		*v = Values{one}
		return nil
	}
	var many []string
	if err := json.Unmarshal(b, &many); err != nil {
		return errors.New("the value of a header must be a string or a list of strings")
	}
	*v = many
	return nil
}
