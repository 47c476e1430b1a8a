package outlook

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"weir/gateway/policy/quota"
	"weir/internal/cluster/rpc"
	"weir/internal/fleet"
)

const patience = 2 * time.Second // for the other gateways, and again for the store

var (
	readingsMethod = rpc.BytesMethod("forecast.readings.1") // a response's encoding depends on its request
	reportMethod   = rpc.JSONMethod[Query, Report]("forecast.report.1")
)

// Sources connect an Outlook to its gateway.
type Sources struct {
	Node  string
	Fleet *fleet.Fleet // nil for a lone gateway
	Now   func() time.Time
	// Read reads the known buckets and the newly used ones. It asks a store only until ctx ends.
	Read func(ctx context.Context, known []quota.Reading) []quota.Reading
	// Routes forecasts the route of that name, or all for "".
	Routes func(name string) []Route
	// AreAllShared reports whether no quota has scope: local. It is optional.
	AreAllShared func() bool
}

// Outlook makes a gateway's forecasts. It is safe for concurrent use.
type Outlook struct {
	history
	from     Sources
	updating sync.Mutex       // keeps the readings in order
	sheets   map[string]sheet // the last of each other gateway; guarded by updating
	outdated chan struct{}
}

// New returns an Outlook that answers the other gateways.
func New(from Sources) *Outlook {
	o := &Outlook{from: from, outdated: make(chan struct{}, 1)}
	o.state = state{from.Now().Round(0), map[quota.Bucket]*track{}}
	rpc.Serve(from.Fleet, readingsMethod, func(_ context.Context, call []byte) ([]byte, error) {
		if len(call) > 0 && call[0] == newsCall {
			return o.news(call[1:]).encode(nil)
		}
		return o.read(0).encode(call)
	})
	rpc.Serve(from.Fleet, reportMethod, func(ctx context.Context, q Query) (Report, error) {
		report, _ := o.update(ctx, q, nil)
		return report, nil
	})
	return o
}

// read takes this gateway's readings, and spends at most the given time on the store.
func (o *Outlook) read(forStore time.Duration) sheet {
	ctx, cancel := context.WithTimeout(context.Background(), forStore)
	defer cancel()
	known, since := o.known()
	readings := o.from.Read(ctx, known)
	o.follow(readings, o.from.Now())
	return sheet{Since: since, Readings: o.keepFollowed(readings)}
}

// NoteNames follows the buckets that were first used since the last update. Call it before the last save.
func (o *Outlook) NoteNames() { o.read(0) }

// Outdate says that limits or counts were changed by hand, so Update is due. It does not block.
func (o *Outlook) Outdate() {
	select {
	case o.outdated <- struct{}{}:
	default:
	}
}

// Outdated receives after a call of Outdate.
func (o *Outlook) Outdated() <-chan struct{} { return o.outdated }

// pausePerGateway spaces the updates of a large fleet, where they would be much of what an idle gateway does.
const pausePerGateway = 1500 * time.Millisecond

// Update learns from the fleet's counts, and returns when to call it again: sooner if there is little to read.
func (o *Outlook) Update(ctx context.Context) (next time.Duration) {
	running := o.from.Fleet.Running()
	areAllShared := o.from.AreAllShared != nil && o.from.AreAllShared()
	peers := fewPeers(running, o.from.Node, areAllShared)
	if areAllShared && o.updateFromNews(ctx, peers) {
		return time.Minute
	}
	o.update(ctx, Query{}, peers)
	known, _ := o.known()
	gateways := max(1, len(running))
	if (len(known)+10)*gateways <= 200 {
		return max(5*time.Second, time.Duration(gateways)*pausePerGateway)
	}
	return time.Minute
}

// updateFromNews is a regular update for shared quotas. It returns false if there are so few keys that a full one costs no more.
func (o *Outlook) updateFromNews(ctx context.Context, peers []string) bool {
	o.updating.Lock()
	defer o.updating.Unlock()
	own := o.read(0)
	if len(own.Readings) <= maxNews {
		return false
	}
	if slices.ContainsFunc(own.Readings, func(r quota.Reading) bool { return r.Unread }) {
		own = o.read(patience)
	}
	o.observe(map[string][]quota.Reading{o.from.Node: own.Readings}, o.from.Now(), Query{})

	// The peers' readings may be a minute old, so they only name the keys for the next update.
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, reply := range o.callForReadings(ctx, peers, encodeNewsCall(own.Readings)) {
		if s, err := decodeSheet(reply.Value, sheet{}); err == nil {
			o.follow(s.Readings, o.from.Now())
		}
	}
	return true
}

// update asks some gateways, or all if peers is nil. It returns this gateway's answer to q, and the one with the longest history.
func (o *Outlook) update(ctx context.Context, q Query, peers []string) (report Report, eldest string) {
	o.updating.Lock()
	defer o.updating.Unlock()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	byNode := map[string][]quota.Reading{}
	var since time.Time
	take := func(node string, s sheet) {
		if byNode[node] = s.Readings; eldest == "" || cmp.Or(s.Since.Compare(since), cmp.Compare(node, eldest)) < 0 {
			eldest, since = node, s.Since
		}
	}
	sheets, unreached := o.askSheets(ctx, peers)
	report.Unreached = unreached
	for node, s := range sheets {
		o.follow(s.Readings, o.from.Now())
		take(node, s)
	}
	take(o.from.Node, o.read(patience))
	quotas := o.observe(byNode, o.from.Now(), q)

	report.Quotas, report.Routes = []Quota{}, []Route{}
	aboutQuotas := q.Policy != "" || q.Key != ""
	if aboutQuotas || q.Route == "" {
		report.Quotas, report.Omitted = quotas[:min(len(quotas), max(q.Limit, 0))], max(0, len(quotas)-q.Limit)
	}
	if q.Limit > 0 && (!aboutQuotas || q.Route != "") {
		report.Routes = append(report.Routes, o.from.Routes(q.Route)...)
	}
	return report, eldest
}

// Report answers q from fresh counts. This gateway answers itself if the one with the longest history does not.
func (o *Outlook) Report(ctx context.Context, q Query) Report {
	own, eldest := o.update(ctx, q, nil)
	if eldest == o.from.Node {
		return own
	}
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	theirs, err := rpc.Call(ctx, o.from.Fleet, reportMethod, eldest, q)
	if err != nil {
		return own
	}
	return theirs
}
