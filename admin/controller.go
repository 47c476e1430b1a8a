package admin

import (
	"encoding/json"
	"errors"

	"weir/config"
	"weir/overlay"
)

// Controller is the gateway as the API sees it. It must be safe for concurrent use. Values returned as any are sent as JSON, so they
// must hide their secrets. Mistakes in a body are config.Faults, and unknown names are ErrNotFound.
type Controller interface {
	Anomalies
	Alerting
	Billing
	ControlStore
	Gateway
	Forecasts
	Limits
	Simulator
	Overview
	Stream
	Settings
	History
}

// Gateway is the running process and its file.
type Gateway interface {
	Routes() any
	Pools() any
	Cluster() any
	Redis() any
	Sinks() any
	Config() any
	// Ready reports whether the gateway accepts requests and, if not, why.
	Ready() (ok bool, why string)
	// Explain says what would happen to a request, without side effects. Any error gives 400.
	Explain(ExplainRequest) (any, error)
	// Validate checks a configuration; messages call it name.
	Validate(name string, body []byte) (warnings config.Faults, err error)
	// Reload reads the file again. After an error, the old configuration stays active.
	Reload(*Write) (any, error)
	// Purge removes cached responses on all gateways. by is url, prefix, tag or all; a bad value gives ErrInvalid.
	Purge(who, by, value string) (view any, err error)
}

// Limits is what keys spend.
type Limits interface {
	// CheckFault validates a check's metadata and policies. Any error gives 422; a config.Fault names its own field.
	CheckFault(CheckRequest) error
	// Check charges the policies as a request with those dimensions would.
	Check(CheckRequest) CheckResult
	// Usage returns what a key has spent.
	Usage(key string) (any, error)
	// Summary returns the gateway's totals and its busiest keys.
	Summary() any
	// ResetKey refunds everything that a key has spent. name is safe to log, even for a secret key.
	ResetKey(w *Write, key string) (name string, view any, err error)
}

// Settings is what the control store lays over the file. A write is in force here when it returns.
type Settings interface {
	Policies() Collection
	// Switches shows each switch's state for a caller with those dimension values. Any error gives 400.
	Switches(values map[string]string) (Collection, error)
	// Drain stops or resumes new requests to an endpoint.
	Drain(w *Write, pool, endpoint string, drained bool) error
	// Backpressure returns the effective settings and the current load.
	Backpressure() (view any, etag string)
	// SetBackpressure lays the keys in body over those of the file, and DropBackpressure removes them all.
	SetBackpressure(w *Write, body []byte) (view any, etag string, err error)
	DropBackpressure(*Write) (view any, etag string, err error)
}

// Collection is the policies or the switches, for one request. An ETag is unquoted, and never "*" or empty.
type Collection interface {
	List() any
	Get(name string) (view any, etag string, err error)
	// Create adds an item. If the name is taken, it returns the name and ErrConflict before any other fault.
	Create(w *Write, body []byte) (name string, view any, etag string, err error)
	// Put creates or replaces an item; body may omit the name. Policies from the file give ErrConflict.
	Put(w *Write, name string, body []byte) (created bool, view any, etag string, err error)
	// Delete removes an item. One from the file, or a parent, gives ErrConflict.
	Delete(w *Write, name string) error
}

// History is the changes to Settings. Its writes are one commit each, and compare If-Match with the revision.
type History interface {
	Revision() uint64
	// Changes lists the newest changes before a revision; 0 means all.
	Changes(limit int, before uint64) []overlay.Change
	Change(id uint64) (overlay.Change, error)
	// Sources lists every effective value with its source.
	Sources() []config.Setting
	Apply(*Write, *overlay.Batch) (*overlay.Result, error)
	// RestoreChange returns to the state right after a change, and RevertChange undoes only that change.
	RestoreChange(w *Write, id uint64) (*overlay.Result, error)
	RevertChange(w *Write, id uint64) (*overlay.Result, error)
}

// A Controller's errors wrap these to select a status. The client sees the full text.
var (
	ErrNotFound     = overlay.ErrNotFound                   // nothing has the name given: 404
	ErrConflict     = overlay.ErrConflict                   // 409
	ErrPrecondition = overlay.ErrPrecondition               // 412
	ErrInvalid      = errors.New("invalid request")         // 400
	ErrUnavailable  = errors.New("temporarily unavailable") // 503
)

// CheckRequest asks whether a key may spend. Metadata holds dimension values, and the path as endpoint.
type CheckRequest struct {
	Key      string            `json:"key"`              // who: 1 to 1,024 bytes
	Tokens   *int64            `json:"tokens,omitempty"` // 0 to 1,000,000,000; nil: each policy's cost; 0 spends nothing and tells what is left
	Metadata map[string]string `json:"metadata,omitempty"`
	Policies []string          `json:"policies,omitempty"` // up to 64; only these and their ancestors are charged
}

// spends reports whether the answer may change what is left.
func (c CheckRequest) spends() bool { return c.Tokens == nil || *c.Tokens > 0 }

// CheckResult is the overall decision and each policy's. Limit, Remaining and ResetAfterMS come from the tightest policy. The Server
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

// ExplainRequest describes a request to explain. Method defaults to GET. URL is absolute or a path. Remote is the client's address and
// defaults to the caller's.
type ExplainRequest struct {
	Method  string            `json:"method"`
	URL     string            `json:"url"`
	Headers map[string]Values `json:"headers"`
	Remote  string            `json:"remote"`
}

// Values holds a header's values. In JSON, a single value needs no brackets.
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
