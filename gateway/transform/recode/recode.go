// Package recode changes bodies on their way: the JSON of requests and responses, and the compression of responses. Its memory is
// bounded for all requests together. JSON that can't be changed is never sent on, because it may hold what was to be removed.
//
// Limits and the cache see a response before it is changed. A stored response is changed anew for each client.
package recode

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"weir/gateway/request"
	"weir/gateway/transform"
	"weir/internal/base/budget"
	"weir/internal/base/printable"
	"weir/internal/config"
	jsonbody "weir/internal/match/body"
	"weir/internal/net/compress"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
)

// Route is what one route changes in bodies. It is immutable.
type Route struct {
	Request, Response *Document // nil: JSON stays as it is
	Dimensions        []int     // that its templates read

	memory           *Memory
	rules            *compress.Rules // nil: nothing is compressed
	codings          []compress.Coding
	level            compress.Level
	maxEncoders      int64 // bytes
	in, out, skipped *telemetry.Counter
}

// Document says how the JSON of one direction is changed.
type Document struct {
	Limit   int64 // bytes, before and after
	program *jsonbody.Program
	ops     int
	params  *pathParams
}

// pathParams reads the path parameters that templates name.
type pathParams struct {
	byName map[string]func(*request.Request) string
}

// Memory counts the bytes that all requests together use for changing bodies. The zero value is ready.
type Memory struct {
	Documents, Encoders atomic.Int64
	Limit               atomic.Int64 // of Documents; 0 is MaxDocuments

	uploads uploads
}

func (m *Memory) limit() int64 { return cmp.Or(m.Limit.Load(), MaxDocuments) }

// MaxDocuments is the default memory for JSON bodies: as they came, between passes, and as they go. A buffer counts before it is made,
// with its whole capacity, and so does the smaller one that it replaces, except in a request that is being read.
const MaxDocuments = 256 << 20

// Hold counts n bytes of documents if there is room for them. A negative n gives bytes back.
func (m *Memory) Hold(n int64) bool {
	if m.Documents.Add(n) > m.limit() && n > 0 {
		m.Documents.Add(-n)
		return false
	}
	return true
}

// Compile compiles what route c of conf changes in bodies; nil if nothing.
func Compile(conf *config.Config, c *config.Route, rules *request.Rules, memory *Memory, hub *telemetry.Hub) (r *Route, err error) {
	if c.Request.JSON.Empty() && c.Response.JSON.Empty() && !c.Compress.Enabled {
		return nil, nil
	}
	r = &Route{memory: memory, maxEncoders: int64(conf.Budgets().Compress)}
	pattern := c.Match.Path
	params := &pathParams{byName: map[string]func(*request.Request) string{}}
	document := func(c *config.JSONTransform) *Document {
		if c.Empty() {
			return nil
		}
		for _, v := range c.Set {
			transform.NewTemplate(v.Value, func(name string) int {
				if read := transform.PathParam(pattern, name); read != nil {
					params.byName[name] = read
				} else {
					r.Dimensions = append(r.Dimensions, rules.Index(name))
				}
				return 0
			})
		}
		program, fault := jsonbody.Compile(c.Ops(), int(c.Max))
		err = errors.Join(err, fault)
		return &Document{Limit: int64(c.Max), program: program, ops: len(c.Ops()), params: params}
	}
	r.Request, r.Response = document(&c.Request.JSON), document(&c.Response.JSON)
	if k := &c.Compress; k.Enabled && err == nil {
		r.rules, err = compress.NewRules(k.Types, int64(k.MinSize))
		r.in, r.out, r.skipped = hub.Compressed(c.Name, "in"), hub.Compressed(c.Name, "out"), hub.CompressSkipped(c.Name)
		for _, name := range k.Algorithms {
			coding, _ := compress.ParseCoding(name)
			r.codings = append(r.codings, coding)
		}
		if k.Level == compress.Small.String() {
			r.level = compress.Small
		}
	}
	return r, err
}

// ChangesResponse reports whether r, which may be nil, changes the JSON of responses.
func (r *Route) ChangesResponse() bool { return r != nil && r.Response != nil }

// Describe says what r changes, a sentence each.
func (r *Route) Describe() (changes []string) {
	for i, d := range []*Document{r.Request, r.Response} {
		if d != nil {
			changes = append(changes, fmt.Sprintf("%s JSON: %s, up to %d bytes", []string{"request", "response"}[i], printable.Count(d.ops, "change"), d.Limit))
		}
	}
	if r.rules != nil {
		var names []string
		for _, coding := range r.codings {
			names = append(names, coding.String())
		}
		changes = append(changes, fmt.Sprintf("response compressed: %s, %s", strings.Join(names, ", "), r.level))
	}
	return changes
}

// Coder changes the bodies of one exchange. It belongs to one goroutine.
type Coder struct {
	Plain []byte // JSON as it came
	Whole bool   // Plain is a response, read to its end or withheld

	Withheld bool // the response goes without its body; see Withhold

	route   *Route
	hold    budget.Hold // the request's, which counts the same bytes for its pool; may be nil
	made    []byte      // the changed response
	changed bool        // made is what the client gets
	edited  http1.Head
	counted bool  // the buffers that an earlier exchange left are in held
	held    int64 // bytes counted in Memory.Documents

	heldTags string // the client's If-None-Match, as it came

	enc       *compress.Encoder // nil: nothing is being compressed
	footprint int64             // of enc
	coded     []byte            // by enc, and not sent yet
}

var coders = sync.Pool{New: func() any { return new(Coder) }}

// Acquire returns a coder for one exchange of r.
func (r *Route) Acquire() *Coder { return r.AcquireFor(nil) }

// AcquireFor is Acquire for a request whose memory also counts with hold, which may be nil.
func (r *Route) AcquireFor(hold budget.Hold) *Coder {
	c := coders.Get().(*Coder)
	c.route = r
	c.hold = hold
	return c
}

// Release gives back the coder and its memory.
func (c *Coder) Release() {
	c.releaseEncoder()
	c.route.memory.Hold(-c.held)
	c.holdForPool(-int(c.held), budget.Forced)
	keep := func(b []byte) []byte {
		if cap(b) > 64<<10 {
			return nil
		}
		return b[:0]
	}
	*c = Coder{Plain: keep(c.Plain), made: keep(c.made), coded: keep(c.coded), edited: c.edited}
	coders.Put(c)
}

func (c *Coder) releaseEncoder() {
	if c.enc != nil {
		c.enc.Release()
		c.enc = nil
		c.route.memory.Encoders.Add(-c.footprint)
	}
}

// Hold is Memory.Hold until Release. The first call also counts the buffers that an earlier exchange left, even if n is 0.
func (c *Coder) Hold(n int) bool {
	const smallDocument = 128 << 10 // with its copies, and the buffers of an earlier exchange
	if c.held+int64(n) <= smallDocument {
		return c.holdAs(n, budget.Urgent)
	}
	return c.holdAs(n, budget.Normal)
}

func (c *Coder) holdAs(n int, need budget.Need) bool {
	if !c.counted {
		n += cap(c.Plain) + cap(c.made)
	}
	if !c.holdForPool(n, need) {
		return false
	}
	if !c.route.memory.Hold(int64(n)) {
		c.holdForPool(-n, budget.Forced)
		return false
	}
	c.held += int64(n)
	c.counted = true
	return true
}

func (c *Coder) holdForPool(n int, need budget.Need) bool {
	return n == 0 || c.hold == nil || c.hold(n, need|budget.Document)
}

// joined returns the values of all fields of a lower-case name, as one list.
func joined(h *http1.Head, name string) (list string) {
	for i := h.Next(name, 0); i >= 0; i = h.Next(name, i+1) {
		if list == "" {
			list = http1.View(h.Value(i))
		} else {
			list += ", " + http1.View(h.Value(i))
		}
	}
	return list
}

// isJSON reports whether a list of content types has application/json or any +json, except gRPC's.
func isJSON(types string) bool {
	for t := range strings.SplitSeq(types, ",") {
		t, _, _ = strings.Cut(t, ";")
		if t = strings.ToLower(strings.Trim(t, " \t")); (t == "application/json" || strings.HasSuffix(t, "+json")) && !isGRPC(t) {
			return true
		}
	}
	return false
}

// isGRPC reports whether a content type is of the gRPC family, whose frames a proxy must not change.
func isGRPC(contentType string) bool {
	const grpc = "application/grpc"
	return len(contentType) >= len(grpc) && strings.EqualFold(contentType[:len(grpc)], grpc)
}

// outdated reports whether a field stops being true when the body changes.
func outdated(name []byte) bool {
	return slices.ContainsFunc(compress.Dropped[:], func(d string) bool { return http1.EqualFold(name, d) })
}

// DropOutdated keeps such fields of a head or of trailers from being sent on.
func DropOutdated(h *http1.Head) {
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Known != http1.ContentLength && outdated(h.Name(i)) {
			f.Hop = true
		}
	}
}
