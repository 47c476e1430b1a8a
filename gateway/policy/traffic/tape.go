// Package traffic records what each key asked of each policy in the last hour, in bounded memory.
//
// Light traffic is kept request by request. A busy key's requests are merged into runs. If that is not enough, a tape keeps a sample
// of whole keys, chosen by hash, so that all gateways choose alike. Memory is taken as a tape grows; recording allocates nothing else.
package traffic

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"weir/internal/base/mono"
)

// Length is how long traffic is kept.
const Length = time.Hour

const (
	maxRuns    = 4096 // of one key
	fewRuns    = 256  // keys are sampled before they get fewer runs
	minRuns    = 8
	fewKeys    = 16 // so few keys get down to minRuns before they are sampled
	maxShift   = 32
	runBytes   = int64(unsafe.Sizeof(Run{}))
	trackBytes = int64(unsafe.Sizeof(Track{})) + 48 // with its map entry
)

// ID names a bucket.
type ID struct{ Key, Variant uint64 }

// Sampled reports whether the key is in the sample of one in 2^shift. Each sample contains the smaller ones.
func (id ID) Sampled(shift uint32) bool { return id.Key&(1<<shift-1) == 0 }

// Run is consecutive requests of one key. Amounts are sums.
type Run struct {
	First, Last    mono.Time
	Count, Refused uint32
	Open           int32   // admitted requests whose End is still to come
	Units, Extra   float64 // charged up front, and added at the end
	Held           float64 // nanoseconds from arrival to End
	Used           int64   // of the bucket, before the first request
}

func (r *Run) merge(next *Run) {
	r.First, r.Last = min(r.First, next.First), max(r.Last, next.Last)
	r.Count += next.Count
	r.Refused += next.Refused
	r.Open += next.Open
	r.Units += next.Units
	r.Extra += next.Extra
	r.Held += next.Held
}

// Track is the traffic of one bucket.
type Track struct {
	Runs  []Run         // oldest first
	grain time.Duration // a request joins a run that is younger than this
	ID    ID
	Name  string
}

func (k *Track) bytes() int64 { return trackBytes + int64(len(k.Name)) + int64(cap(k.Runs))*runBytes }

// coarsen merges runs in place until at most n are left.
func (k *Track) coarsen(n int) {
	for len(k.Runs) > n {
		k.grain = max(k.grain*3/2, time.Millisecond)
		merged := k.Runs[:1]
		for _, r := range k.Runs[1:] {
			if last := &merged[len(merged)-1]; r.Last.Sub(last.First) < k.grain {
				last.merge(&r)
			} else {
				merged = append(merged, r)
			}
		}
		k.Runs = merged
	}
}

// find returns the last run that began by t, or -1.
func (k *Track) find(t mono.Time) int {
	last := len(k.Runs) - 1
	if k.Runs[last].First <= t {
		return last
	}
	return sort.Search(last, func(i int) bool { return k.Runs[i].First > t }) - 1
}

// since returns the runs that reach t or later.
func (k *Track) since(t mono.Time) []Run {
	return k.Runs[sort.Search(len(k.Runs), func(i int) bool { return k.Runs[i].Last >= t }):]
}

// Tape is the traffic of one policy. It is safe for concurrent use.
type Tape struct {
	shift    atomic.Uint32 // one key in 2^shift is recorded
	runs     atomic.Int32  // the most for one key
	recorder *Recorder

	// recorder.mu guards these.
	began, rated mono.Time
	widened      [maxShift + 1]mono.Time // when each shift was last lowered

	bytes, keys atomic.Int64
	missed      atomic.Int64 // when a request last found no room
	shards      [16]shard
}

type shard struct {
	sync.Mutex
	tracks map[ID]*Track
	added  int    // requests since Tape.rated, without repeats of last
	last   *Track // of the latest request. A flood from one key is cheap to record, and must not start sampling
	closed bool
	_      [31]byte // fills the cache line
}

// Wants reports whether a key is recorded.
func (t *Tape) Wants(id ID) bool { return id.Sampled(t.shift.Load()) }

// Add records a request. It returns false if the key has no track: Begin makes one.
func (t *Tape) Add(id ID, r *Run) bool {
	s := &t.shards[id.Key>>60]
	s.Lock()
	k := s.last
	if k == nil || k.ID != id {
		if k = s.tracks[id]; k != nil {
			s.added, s.last = s.added+1, k
		}
	}
	if k != nil {
		t.insert(k, r)
	}
	s.Unlock()
	return k != nil
}

// insert puts r in its place by arrival: a request that waited for its decision comes late.
func (t *Tape) insert(k *Track, r *Run) {
	if i := k.find(r.First); i >= 0 && (r.First.Sub(k.Runs[i].First) < k.grain || r.First <= k.Runs[i].Last) {
		k.Runs[i].merge(r)
	} else if t.makeRoom(k) {
		k.Runs = slices.Insert(k.Runs, k.find(r.First)+1, *r)
	} else {
		k.Runs[0].merge(r)
	}
}

// makeRoom reports whether k can take another run. If not, it has only one.
func (t *Tape) makeRoom(k *Track) bool {
	switch n := len(k.Runs); {
	case n < cap(k.Runs):
	case n < int(t.runs.Load()) && t.reserve(int64(n)*runBytes):
		k.Runs = append(make([]Run, 0, 2*n), k.Runs...)
	case n > 1:
		k.coarsen(n * 3 / 4)
	default:
		return false
	}
	return true
}

// Begin records a key's first request.
func (t *Tape) Begin(id ID, name []byte, r *Run) {
	s := &t.shards[id.Key>>60]
	s.Lock()
	defer s.Unlock()
	if k := s.tracks[id]; k != nil { // another request was faster
		t.insert(k, r)
		return
	}
	if s.closed || !t.reserve(trackBytes+int64(len(name))+runBytes) {
		t.missed.Store(int64(r.First))
		return
	}
	if s.tracks == nil {
		s.tracks = map[ID]*Track{}
	}
	s.tracks[id] = &Track{ID: id, Name: string(name), Runs: []Run{*r}}
	t.keys.Add(1)
}

// End adds Open, Extra and Held to the run of the request that arrived at r.First.
func (t *Tape) End(id ID, r *Run) {
	s := &t.shards[id.Key>>60]
	s.Lock()
	defer s.Unlock()
	if k := s.tracks[id]; k != nil {
		if i := k.find(r.First); i >= 0 {
			k.Runs[i].merge(r)
		}
	}
}

// reserve takes n bytes of the recorder's memory, or gives -n back.
func (t *Tape) reserve(n int64) bool {
	if c := t.recorder; c.bytes.Add(n) > c.most.Load() && n > 0 {
		c.bytes.Add(-n)
		return false
	}
	t.bytes.Add(n)
	return true
}

// each visits the shards, with the lock held.
func (t *Tape) each(visit func(*shard)) {
	for i := range t.shards {
		s := &t.shards[i]
		s.Lock()
		visit(s)
		s.Unlock()
	}
}
