package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/printable"
	"weir/internal/cluster/rpc"
	"weir/internal/telemetry"
	"weir/internal/usage"
)

// The calls between gateways.
var (
	rosterMethod = rpc.JSONMethod[map[string]service, map[string]service]("usage/roster")
	statusMethod = rpc.JSONMethod[rpc.None, status]("usage/status")
	queryMethod  = rpc.JSONMethod[usage.Query, answer]("usage/query")
)

const (
	flushTimeout  = 2 * time.Second
	statusTimeout = 5 * time.Second
	queryTimeout  = 20 * time.Second
)

// Peers is the cluster.
type Peers interface {
	Running() []string // the gateways that are up
	Lost() []string    // those that crashed or are cut off
	Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error)
	Handle(topic string, h func(context.Context, []byte) ([]byte, error))
}

// Local is this gateway's bookkeeping.
type Local struct {
	Name   string
	Dir    string // for the roster; empty: none
	Schema func() Schema
	Query  func(context.Context, usage.Query) ([]usage.Sum, error)
	// Scan is Query without a bound on the answer. It may visit a key many times. nil: Query is used.
	Scan  func(context.Context, usage.Query, func(usage.Sum)) error
	Sync  func(context.Context) error // waits until the books have what was counted so far
	Stats func() telemetry.SinkStats  // of the delivery to the books
	// SharedID identifies the database that holds the books. It is nil if they are the gateway's own.
	SharedID func(context.Context) (string, error)
	HasFile  func() bool // reports whether the gateway's own books exist; nil if they are shared
	Proof    Proof       // optional
}

// Reader reads the books of a fleet, and answers the Readers of the other gateways. It is safe for concurrent use.
type Reader struct {
	peers  Peers
	local  Local
	damage error         // of the roster's file, which is then left alone
	seats  chan struct{} // for queries of the local books
	scans  *scans

	changed atomic.Bool // the roster is to be saved soon

	mu       sync.Mutex
	roster   roster
	retiring bool
	dropped  uint64    // records that the roster accounts for
	oldest   time.Time // of the records that waited at the last look
}

// NewReader returns a gateway's reader.
func NewReader(local Local, peers Peers) *Reader {
	r := &Reader{peers: peers, local: local, seats: make(chan struct{}, 2)}
	now := time.Now().UTC()
	r.roster, r.damage = loadRoster(local.Dir, local.Name, local.SharedID != nil, now)
	if r.roster.Created.Equal(now) || !r.roster.Proven.IsZero() {
		r.noteProof(now)
	}
	r.noteFile()
	self := r.roster.Gateways[local.Name]
	r.oldest = earlier(self.Delivered, self.Last)
	rpc.Serve(peers, rosterMethod, func(_ context.Context, theirs map[string]service) (map[string]service, error) {
		return r.merge(theirs).Gateways, nil
	})
	rpc.Serve(peers, statusMethod, r.statusForPeer)
	rpc.Serve(peers, queryMethod, r.query)
	r.scans = serveScans(peers, local)
	return r
}

// each calls do for all gateways in parallel.
func each(ctx context.Context, timeout time.Duration, names []string, do func(ctx context.Context, i int, name string)) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var wg sync.WaitGroup
	for i, name := range names {
		wg.Go(func() { do(ctx, i, name) })
	}
	wg.Wait()
}

func (r *Reader) others() []string {
	return slices.DeleteFunc(r.peers.Running(), func(name string) bool { return name == r.local.Name })
}

// status is what a gateway says about its books.
type status struct {
	Books  string // equal for gateways that share them; empty if they can't be read
	Zone   string
	Off    bool
	Probe  usage.Payer // equal for gateways that store payers alike
	Gaps   []Gap
	Roster roster
	Proves bool // it has a Proof
}

// statusForPeer adds the gaps of the last audit, which an older gateway can't find.
func (r *Reader) statusForPeer(ctx context.Context, _ rpc.None) (status, error) {
	s := r.status(ctx)
	if s.Proves {
		lasting := slices.DeleteFunc(r.local.Proof.Open(), func(g Gap) bool { return g.ID == "" })
		s.Gaps = append(s.Gaps, lasting...)
	}
	return s, nil
}

func (r *Reader) status(ctx context.Context) status {
	l, now := r.local.Schema(), time.Now().UTC()
	flushing, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	s := status{Books: "own " + r.local.Name, Zone: l.Zone.String(), Off: l.Off, Probe: l.Probe(), Proves: r.local.Proof != nil}
	if err := r.local.Sync(flushing); err != nil {
		st := r.local.Stats()
		s.Gaps = []Gap{{Kind: "undelivered", From: now.Add(-st.Lag - time.Minute),
			Detail: fmt.Sprintf("the usage store has yet to receive %s: %s", printable.Count(st.Pending, "record"), cmp.Or(st.Error, err.Error()))}}
	}
	r.noteDrops()
	self := service{Last: now}
	if r.local.SharedID != nil {
		if len(s.Gaps) == 0 {
			self.Delivered = now
		}
		ctx, cancel := context.WithTimeout(ctx, flushTimeout)
		defer cancel()
		var err error
		if s.Books, err = r.local.SharedID(ctx); err != nil {
			s.Books, s.Gaps = "", append(s.Gaps, Gap{Kind: unreached, Detail: "the gateway's database is not responding: " + err.Error()})
		} else {
			r.noteBooks(s.Books)
		}
	}
	r.notePayers()
	if len(s.Gaps) == 0 {
		r.noteProof(now)
	}
	s.Roster = r.merge(map[string]service{r.local.Name: self})
	if !s.Roster.Moved.IsZero() {
		s.Gaps = append(s.Gaps, Gap{Kind: "lost", From: s.Roster.Created, To: s.Roster.Moved,
			Detail: "the gateway's usage before " + s.Roster.Moved.Format(time.RFC3339) + " is in another database or usage.db"})
	}
	if at := s.Roster.renamedAt(l.account(s.Probe)); !at.IsZero() {
		s.Gaps = append(s.Gaps, Gap{Kind: renamed, From: s.Roster.Created, To: at,
			Detail: "usage.by, usage.hash or usage.hash_key was different before " + at.Format(time.RFC3339) + ", so a billing account may get two " +
				"invoices or not get its custom prices"})
	}
	if r.damage != nil {
		s.Gaps = append(s.Gaps, Gap{Kind: "lost", Detail: r.damage.Error()})
	}
	return s
}
