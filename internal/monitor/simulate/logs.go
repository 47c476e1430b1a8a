package simulate

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/match/route"
	"weir/internal/monitor/simulate/accesslog"
	"weir/internal/net/http1"
	"weir/tls"
)

// Input names logs and the policies to try on them.
type Input struct {
	Logs     []string
	Options  accesslog.Options // without Want, Details and Begin
	Policies []config.Source   // with their Text; see config.ParseLimits
	Only     []string          // turns off all policies but these and their ancestors
	By       []string          // the dimensions that name a client; by default those of the policies
}

// Source says what was read.
type Source struct {
	Files     []accesslog.File `json:"files"`
	Continued int              `json:"continued"`
	Unread    int              `json:"unread"`
}

// Log is a Recording made from access logs.
type Log struct {
	Recording
	read     Source
	warnings []string
	zone     *time.Location
}

// ErrUnread means that too many lines were not understood to claim anything.
var ErrUnread = errors.New("less than 95% of the lines could be parsed, so there is no result")

// maxRemembered bounds the distinct requests whose Ask is looked up instead of planned again.
const maxRemembered = 1 << 20

// reader turns log records into a Recording.
type reader struct {
	*Log
	needs
	planner *policy.Planner
	table   *route.Table
	by      [][]int // the dimensions that may name a client, best first

	listeners    []string       // their names, in the order of the file
	routesByName map[string]int // nil if no route depends on the listener

	want     []field // the Ask depends on these
	byStatus bool    // and on the status
	matches  bool    // the current file has what the routes match on
	hasPath  bool
	byRoute  bool                // whether some policy depends on the route
	formats  []*accesslog.Format // of the files so far
	unseen   map[int]bool        // dimensions of policies that have had no value yet

	asks     map[string]int32 // by the deciding values
	files    []blocks
	lastAsk  int32
	senders  map[string]int
	habits   []habit // of each sender
	unrouted []bool  // of each Ask
	skipped  int     // requests with such an Ask

	key, lastKey []byte
	req          request.Request
	head         http1.Head
	conn         tls.Conn
	peer         request.PeerText
}

// habit finds the path that a sender asks for most, by majority vote (Boyer and Moore). Without a majority it holds a recent one.
type habit struct {
	path, agent    []byte
	lead, requests int
	ask            int32 // the last one that was planned for the sender, or -1
}

const (
	pathDetail = iota
	agentDetail
)

// vote counts a sender's first requests, and a sample of the others.
func (h *habit) vote(r *accesslog.Record) {
	const oneIn = 17 // a prime, so that a client's cycle of requests doesn't skew the sample
	if h.requests++; h.requests > oneIn && h.requests%oneIn != 0 {
		return
	}
	switch path := r.Detail(pathDetail); {
	case h.lead == 0:
		h.path, h.agent, h.lead = append(h.path[:0], path...), append(h.agent[:0], r.Detail(agentDetail)...), 1
	case bytes.Equal(h.path, path):
		h.lead++
	default:
		h.lead--
	}
}

// Read plans every request of the logs against the policies. It keeps 24 bytes for a request, beside the distinct asks.
func Read(in Input) (*Log, error) {
	rd := &reader{Log: &Log{zone: cmp.Or(in.Options.Location, time.UTC)}, asks: map[string]int32{}, senders: map[string]int{}}
	if err := rd.compile(in); err != nil {
		return nil, err
	}
	rd.chooseFields()
	in.Options.Want, in.Options.Details = rd.want, []field{pathDetail: accesslog.Path, agentDetail: accesslog.UserAgent}
	in.Options.Begin = func(file string, f *accesslog.Format) error { return rd.begin(file, f, in.By) }
	sum, err := accesslog.Read(in.Logs, in.Options, rd.add)
	if err != nil {
		return nil, err
	}
	if sum.Share() < 0.95 {
		err = fmt.Errorf("%w (%s of %s): specify the log format with --format", ErrUnread, printable.Number(sum.Requests), printable.Number(sum.Requests+sum.Unread))
		for _, e := range sum.Examples {
			err = fmt.Errorf("%w\n%s:%d: %s", err, e.File, e.Line, e.Text)
		}
		return nil, err
	}
	if err := rd.checkFields("the log", in.By, rd.formats...); err != nil {
		return nil, err
	}
	if err := rd.checkUnknown(sum, in.Options.Map["cost"] != ""); err != nil {
		return nil, err
	}
	rd.Requests, rd.read = joinFiles(rd.files), Source{sum.Files, sum.Continued, sum.Unread}
	for _, w := range sum.Warnings {
		rd.warn("%s", w.Text)
	}
	if rd.skipped > 0 {
		rd.warn("skipped %s: malformed, or no matching route", printable.Count(rd.skipped, "request"))
	}
	if rd.rules.Errors.Value() > 0 {
		rd.warn("an expression failed for some requests: as in the gateway, a failed " +
			"`when` condition is treated as true, a failed override is skipped, and a failed `cost` is treated as 1")
	}
	for i, h := range rd.habits {
		product, _, _ := bytes.Cut(h.agent, []byte("/"))
		rd.Senders[i].What = strings.Trim(printable.Cut(string(h.path), 40)+", "+printable.Cut(string(product), 20), ", ")
	}
	hasValues := func(s policy.Step) bool { return !s.ByAddress }
	if !slices.ContainsFunc(rd.Asks, func(a Ask) bool { return slices.ContainsFunc(a.Steps, hasValues) }) {
		return rd.Log, rd.checkValues()
	}
	return rd.Log, nil
}

// Simulate is Recording.Simulate with the facts and doubts about the logs.
func (l *Log) Simulate() (*Report, error) {
	r, err := l.Recording.Simulate(l.zone)
	if err != nil {
		return nil, err
	}
	r.Source, r.Warnings = &l.read, slices.Insert(r.Warnings, 0, l.warnings...)
	for _, p := range r.Policies {
		if p.Requests == 0 {
			r.Warnings = append(r.Warnings, "policy "+p.Name+" does not apply to any request: check its `dimensions`, `routes` and `when` settings")
		}
	}
	return r, nil
}

func (l *Log) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(l.warnings, text) {
		l.warnings = append(l.warnings, text)
	}
}
