package orca

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/printable"
	"weir/internal/net/http1"
)

// Lasts is how long a report counts after it has arrived.
const Lasts = 3 * time.Second

// problemLasts is how long a server's last response shows a problem with a metric that has never had a value. It is longer
// than Lasts, so that a wrong name is noticed in a pool with little traffic.
const problemLasts = 30 * time.Second

// maxUtilization is the highest value that is believed. ORCA allows values above 1 for a server that exceeds a soft
// limit. Far higher ones are percentages or counts.
const maxUtilization = 10

// Endpoint holds the latest report of one server. The zero value is ready. It is safe for concurrent use, but calls of
// Read must not overlap.
type Endpoint struct {
	mu          sync.Mutex // guards the next four fields
	field       string     // the header that held text; empty once Read has taken it
	text        []byte
	reportedAt  mono.Time
	respondedAt mono.Time

	// These belong to Read.
	metric  string
	value   float64
	valueAt mono.Time // 0 until the metric has had a valid value
	problem error     // what was wrong with the latest report
}

// HasReport reports whether a head or trailers hold a report.
func HasReport(h *http1.Head) bool {
	return slices.ContainsFunc(Fields, func(field string) bool { return h.Next(field, 0) >= 0 })
}

// Observe copies the report from a response's head or trailers, if there is one. It allocates only for a report that is
// longer than all before it.
func (e *Endpoint) Observe(h *http1.Head, now mono.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.respondedAt = now
	for _, field := range Fields {
		if text, ok := h.Lookup(field); ok {
			e.field = field
			e.text = append(e.text[:0], text[:min(len(text), maxReport+1)]...)
			e.reportedAt = now
			return
		}
	}
}

// Status is what is known about a server's utilization.
type Status struct {
	Utilization float64 // 1 is full; valid only if Fresh
	Fresh       bool    // a valid report has arrived within Lasts
	Quiet       bool    // no response has arrived within Lasts
	Problem     error   // why the server's recent responses give no utilization
}

// ErrZeroOrMissing is part of the Problem of a server that may be idle. It has never reported the metric, but its format
// would leave out a value of 0.
var ErrZeroOrMissing = errors.New("this format omits metrics whose value is 0")

var (
	errNoReport      = errors.New("responses do not include an ORCA load report (vLLM omits it from streamed responses)")
	errNeverReported = fmt.Errorf("%w: if the pool's endpoints never report their load, set the pool's `load_metric` to `off`", errNoReport)
)

// Read returns the utilization by that metric. An empty name means application_utilization, or else cpu_utilization.
func (e *Endpoint) Read(metric string, now mono.Time) Status {
	e.mu.Lock()
	field, text := e.field, string(e.text)
	reportedAt, respondedAt := e.reportedAt, e.respondedAt
	e.field = ""
	e.text = e.text[:0]
	if metric != e.metric && field == "" { // earlier responses say nothing about another metric
		e.respondedAt = 0
		respondedAt = 0
	}
	e.mu.Unlock()

	if metric != e.metric {
		e.metric = metric
		e.valueAt = 0
		e.problem = nil
	}
	if field != "" {
		var value float64
		value, e.problem = e.utilization(field, text)
		if e.problem == nil {
			e.value, e.valueAt = value, reportedAt
		}
	}

	hadValue := e.valueAt != 0
	silence := now.Sub(respondedAt)
	s := Status{Quiet: respondedAt == 0 || silence > Lasts}
	expired := respondedAt == 0 || silence > problemLasts
	switch {
	case hadValue && now.Sub(e.valueAt) <= Lasts:
		return Status{Utilization: e.value, Fresh: true}
	case expired, hadValue && s.Quiet:
		e.problem = nil
	case e.problem != nil:
		s.Problem = e.problem
	case !hadValue:
		s.Problem = errNeverReported
	case respondedAt.Sub(e.valueAt) > Lasts:
		s.Problem = errNoReport
	}
	return s
}

// utilization returns the value of e.metric in a report.
func (e *Endpoint) utilization(field, text string) (float64, error) {
	r, err := parse(field, text)
	if err != nil {
		return 0, fmt.Errorf("the ORCA load report is malformed: %w", err)
	}
	name := e.metric
	if name == "" {
		name = application
		if _, hasCPU := r.metrics[cpu]; hasCPU && r.metrics[application] == 0 {
			name = cpu
		}
	}
	value, found := r.metrics[name]
	mayBeZero := r.omitsZeros && !strings.Contains(name, ".")
	wanted := cmp.Or(e.metric, application+" or "+cpu)
	neverFound := e.valueAt == 0
	switch {
	case !found && !mayBeZero:
		return 0, fmt.Errorf("the ORCA load report has no %s, %s", wanted, r.offer(neverFound))
	case !found && neverFound:
		return 0, fmt.Errorf("the ORCA load report has no %s, %s (%w)", wanted, r.offer(neverFound), ErrZeroOrMissing)
	case !(value >= 0 && value <= maxUtilization):
		return 0, fmt.Errorf("the reported value %s=%v is not a valid utilization (1 means full capacity)", name, value)
	}
	return value, nil
}

// A message lists at most this many of a report's metrics, each with at most this many characters.
const (
	maxNames      = 12
	maxNameLength = 80
)

// offer names the metrics of a report that lacks the wanted one. With advise, it suggests choosing one of them.
func (r report) offer(advise bool) string {
	names := slices.Sorted(maps.Keys(r.metrics))
	if len(names) == 0 {
		return "and no other metrics"
	}
	advice := ""
	if advise && slices.ContainsFunc(names, IsUtilization) {
		advice = ": set the pool's load_metric to a utilization metric"
	}
	if len(names) > maxNames {
		names = append(names[:maxNames], "and more")
	}
	for i, name := range names {
		names[i] = printable.Cut(name, maxNameLength)
	}
	return "only " + strings.Join(names, ", ") + advice
}
