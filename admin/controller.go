package admin

import (
	"context"
	"net/url"
	"time"

	"weir/alerts"
	"weir/analytics"
	"weir/config"
	"weir/control"
	"weir/internal/api"
	"weir/internal/observe/event"
	"weir/overlay"
	"weir/usage/invoice"
	"weir/usage/report"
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

// Alerting is the fleet's alerts and silences.
type Alerting interface {
	Alerts() alerts.View
	// TestAlert sends a test message to one receiver, or to all if receiver is empty.
	TestAlert(ctx context.Context, receiver string) ([]alerts.TestResult, error)
	Silence(*Write, alerts.Silence) error
	Unsilence(w *Write, id string) error
}

// Anomalies is what is unusual in the fleet, and what operators say about it.
type Anomalies interface {
	Anomalies() analytics.Report
	MarkAnomaly(w *Write, id string) error
	UnmarkAnomaly(w *Write, id string) error
	AnnounceEvent(w *Write, event analytics.Event) error
	CancelEvent(w *Write, name string) error
	// StepReplay fails unless the gateway runs on the replay clock.
	StepReplay(context.Context) error
}

// Billing is the part of a Controller that reads the fleet's books. A report.Invalid gives 400, and any other error 503.
type Billing interface {
	UsageReport(context.Context, url.Values) (*report.Report, error)
	Invoices(context.Context, url.Values) (*invoice.Statement, error)
}

// ControlStore is the part of a Controller that inspects and repairs the control store.
type ControlStore interface {
	// Control describes the store. If local is set, it does not use the network.
	Control(ctx context.Context, local bool) any
	// BackupStore returns the latest state. If the store cannot confirm it, it returns the gateway's copy.
	BackupStore(context.Context) (b *control.Backup, confirmed bool, err error)
	// RestoreStore replaces the store's content with b, or with the gateway's copy if b is nil. It refuses the copy with ErrConflict
	// if the store is healthy or, unless force is set, if a peer knows more.
	RestoreStore(w *Write, b *control.Backup, force bool) (any, error)
	// AcceptStore makes all gateways follow a rewound store. A healthy store gives ErrConflict.
	AcceptStore(*Write) (any, error)
}

// Stream is what has happened at this gateway.
type Stream interface {
	// Events returns the latest events of those types, newest first.
	Events(types event.Filter, limit int) []event.Event
}

// Forecasts is what the fleet expects.
type Forecasts interface {
	// Forecast returns at most limit quotas, and routes. Empty names match everything. An unknown policy or route gives ErrInvalid.
	Forecast(ctx context.Context, policy, key, route string, limit int) (any, error)
}

// Overview is how the fleet is doing now.
type Overview interface {
	Status() any
	// Traffic returns the last 15 minutes.
	Traffic() any
	// Keys returns the most refused keys, or the fullest, and the gateways that are left out. An unknown policy gives ErrInvalid.
	Keys(policy string, fullest bool, limit int) (keys any, unreachable []string, err error)
}

// Simulator tries limits on recent traffic.
type Simulator interface {
	// Simulate replays a policy's traffic. A limit or burst of 0 was not given. Without a recording it gives ErrConflict.
	Simulate(ctx context.Context, policy string, limit, burst int64, last time.Duration) (any, error)
}

// MaxBackup is a size of backup that every version of the API restores, in bytes. This version takes larger ones too.
const MaxBackup = 256 << 20

// A Controller's errors wrap these to select a status. The client sees the full text.
var (
	ErrNotFound     = api.ErrNotFound     // 404
	ErrConflict     = api.ErrConflict     // 409
	ErrPrecondition = api.ErrPrecondition // 412
	ErrInvalid      = api.ErrInvalid      // 400
	ErrUnavailable  = api.ErrUnavailable  // 503
)

type (
	// Write says who asks for a change, why, and on which condition.
	Write = api.Write
	// CheckRequest asks whether a key may spend.
	CheckRequest = api.CheckRequest
	// CheckResult is the overall decision and each policy's.
	CheckResult = api.CheckResult
	// CheckDecision is one policy's decision.
	CheckDecision = api.CheckDecision
	// ExplainRequest describes a request to explain.
	ExplainRequest = api.ExplainRequest
	// Values holds a header's values. In JSON, a single value needs no brackets.
	Values = api.Values
)
