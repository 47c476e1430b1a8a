package blocklist

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"weir/gateway/request"
	"weir/internal/base/credential"
	"weir/internal/base/mono"
	"weir/internal/net/iprange"
)

// List is a gateway's blocks. A look-up allocates nothing, and its cost does not grow with their number. The zero value is empty.
// It is safe for concurrent use.
type List struct {
	table atomic.Pointer[table] // nil: there are none

	missingUntil atomic.Int64 // It is the mono.Time until which a request without an address is remembered.
}

// missingMemory is how long a list remembers a request without an address.
const missingMemory = time.Hour

// NoteMissingAddress records that a request had no client address, so that no block of an address could apply to it.
func (l *List) NoteMissingAddress(now mono.Time) {
	if !l.MissesAddresses(now.Add(missingMemory - time.Minute)) { // Frequent writes would slow down the readers of table.
		l.missingUntil.Store(int64(now.Add(missingMemory)))
	}
}

// MissesAddresses reports whether a recent request had no client address.
func (l *List) MissesAddresses(now mono.Time) bool { return int64(now) < l.missingUntil.Load() }

type table struct {
	all        []*Block
	ranges     iprange.Table[*Block]
	dimensions []*dimension
}

// dimension is the blocks of one dimension's values.
type dimension struct {
	name    string
	values  map[string]*Block
	digests map[[sha256.Size]byte]*Block
	hashes  map[string]*Block

	// The values as patterns. They apply only while the configuration takes the dimension from the path, or from the host.
	paths, hosts *patterns
}

// Set replaces the blocks. It keeps the slice.
func (l *List) Set(all []*Block) {
	if len(all) == 0 {
		l.table.Store(nil)
		return
	}
	t := &table{all: all}
	for _, b := range all {
		if p, ok := b.Range(); ok {
			t.ranges.Set(p, b)
		} else {
			t.dimension(b.Dimension).add(b)
		}
	}
	for _, d := range t.dimensions {
		d.paths = compilePatterns(d.values, pathRule)
		d.hosts = compilePatterns(d.values, hostRule)
	}
	l.table.Store(t)
}

func (t *table) dimension(name string) *dimension {
	if i := slices.IndexFunc(t.dimensions, func(d *dimension) bool { return d.name == name }); i >= 0 {
		return t.dimensions[i]
	}
	d := &dimension{name: name, values: map[string]*Block{}, digests: map[[sha256.Size]byte]*Block{}, hashes: map[string]*Block{}}
	t.dimensions = append(t.dimensions, d)
	return d
}

func (d *dimension) add(b *Block) {
	switch digest, _ := hex.DecodeString(b.Digest); {
	case len(digest) == sha256.Size:
		d.digests[[sha256.Size]byte(digest)] = b
	case b.Hashed():
		d.hashes[b.Value] = b
	default:
		d.values[b.Value] = b
	}
}

// All returns the blocks, including those that have ended. The caller must not change them.
func (l *List) All() []*Block {
	if t := l.table.Load(); t != nil {
		return t.all
	}
	return nil
}

// IsEmpty reports whether nothing is blocked.
func (l *List) IsEmpty() bool { return l.table.Load() == nil }

// OfAddress returns the block of r's client address, or nil. It needs no proof of who calls.
func (l *List) OfAddress(r *request.Request) *Block {
	t := l.table.Load()
	if t == nil {
		return nil
	}
	if b, ok := t.ranges.Find(r.Client, lasts); ok {
		return b
	}
	return t.find(r, true)
}

// BlocksKey reports whether the API key with that ID is blocked.
func (l *List) BlocksKey(id string) bool {
	return slices.ContainsFunc(l.All(), func(b *Block) bool { return b.Dimension == "key_id" && b.Value == id && lasts(b) })
}

// BlocksRoute reports whether the route of that name is blocked.
func (l *List) BlocksRoute(name string) bool {
	t := l.table.Load()
	return t != nil && slices.ContainsFunc(t.dimensions, func(d *dimension) bool { return d.name == "route" && lasts(d.values[name]) })
}

// OfValues returns the block of one of r's other dimensions, or nil.
func (l *List) OfValues(r *request.Request) *Block {
	if t := l.table.Load(); t != nil {
		return t.find(r, false)
	}
	return nil
}

// Dimensions returns a bit for each dimension that has a blocked value.
func (l *List) Dimensions(rules *request.Rules) (blocked uint64) {
	if t := l.table.Load(); t != nil {
		for _, d := range t.dimensions {
			if i, ok := rules.Lookup(d.name); ok {
				blocked |= 1 << i
			}
		}
	}
	return blocked
}

func (t *table) find(r *request.Request, addresses bool) *Block {
	for _, d := range t.dimensions {
		i, ok := r.Rules.Lookup(d.name)
		if ok && !addresses && !r.Rules.IsCallerDimension(i) {
			if b := d.findCaller(r); b != nil {
				return b
			}
		}
		if !ok || r.Rules.Dimensions[i].IsAddress() != addresses {
			continue
		}
		if r.AwaitsBody(i) {
			if value := r.Rules.Dimensions[i].ValueInHead(r); value != "" {
				if b := d.find(r, value); b != nil {
					return b
				}
			}
			continue
		}
		value, ok := r.Dimension(i)
		if !ok {
			continue
		}
		b := d.find(r, value)
		switch kind := &r.Rules.Dimensions[i]; {
		case b == nil && kind.IsPath():
			b = d.findPath(r, value)
		case b == nil && kind.IsHost():
			b = d.findHost(value)
		case b == nil && kind.IsMethod():
			b = d.findMethod(r, value)
		}
		if b != nil {
			return b
		}
	}
	return nil
}

// findMethod returns the block of another method that the endpoint may take the request for, or nil. As in a route, GET
// includes HEAD.
func (d *dimension) findMethod(r *request.Request, method string) *Block {
	others := r.OverridingMethods(nil)
	if method == http.MethodHead || slices.Contains(others, http.MethodHead) {
		if b := d.find(r, http.MethodGet); b != nil {
			return b
		}
	}
	for _, other := range others {
		if b := d.find(r, other); b != nil {
			return b
		}
	}
	return nil
}

// findCaller returns the block of the authenticated caller, or nil. A configuration may define its own customer, plan or key_id,
// but a block of that name must still stop the caller.
func (d *dimension) findCaller(r *request.Request) *Block {
	var value string
	switch d.name {
	case "customer":
		value = r.Caller.Name
	case "plan":
		value = r.Caller.Plan
	case "key_id":
		value = r.Caller.KeyID
	}
	if value == "" {
		return nil
	}
	return d.find(r, value)
}

func (d *dimension) find(r *request.Request, value string) *Block {
	if b := d.values[value]; lasts(b) {
		return b
	}
	if len(d.digests) > 0 {
		if b := d.digests[digestOf(value)]; lasts(b) {
			return b
		}
	}
	if len(d.hashes) > 0 {
		r.Scratch = r.Rules.AppendHash(r.Scratch[:0], value)
		if b := d.hashes[string(r.Scratch[:credential.ShortHash])]; lasts(b) {
			return b
		}
	}
	return nil
}

// lasts reports whether there is a block that has not ended. It reads the wall clock, as the API does: a request's monotonic time
// strays from that when the clock is set or the machine sleeps.
func lasts(b *Block) bool { return b != nil && !b.Ended(time.Now()) }
