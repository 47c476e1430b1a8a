package gateway

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"weir/gateway/client"
	"weir/gateway/verdict"
	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/base/shortage"
	"weir/tls"
)

// This file keeps one pool from taking all files and client connections, and reports the gateway's own shortages.

const (
	filesPerRequest = 2           // one for the client, and one for the endpoint
	fileWait        = time.Second // longest wait of a request for the file of an evicted connection
	filePoll        = 10 * time.Millisecond
	scarceFor       = time.Second // how long requests check the files after a sign of a shortage
)

// fileWatch is what the gateway knows about its open files.
type fileWatch struct {
	relief      shortage.Relief
	threshold   atomic.Int64 // last reading of shortage.FileThreshold
	scarceUntil atomic.Int64 // mono.Time
	closedAt    atomic.Int64 // mono.Time by which the connections of refused requests have closed
}

// areComing reports whether files are about to be freed.
func (f *fileWatch) areComing() bool {
	return f.relief.IsUnderWay() || int64(mono.Now()) < f.closedAt.Load()
}

// Shortages returns the gateway's own resources for lack of which it has just refused or cut requests.
func (g *Gateway) Shortages() []shortage.Report { return g.shortages.Current(mono.Now()) }

// FullConns returns the listeners with client connections that stay at limits.streams.
func (g *Gateway) FullConns() []client.FullConns { return g.clients.FullConns() }

// RequestMemory returns the bytes that requests hold, and their budget.
func (g *Gateway) RequestMemory() (held, limit int64) { return g.memory.Held(), g.memory.Limits().All }

// EvictQueued implements [tls.MuxOptions.Evict] with the connections that wait in the longest queue.
func (g *Gateway) EvictQueued(n int, isEligible func(*tls.Conn) bool) int {
	return g.evict(shortage.Connections, n, isEligible)
}

func (g *Gateway) evict(lacking shortage.Resource, n int, isEligible func(*tls.Conn) bool) int {
	p := g.Snapshot().Pools.Evict(n, isEligible, g.clients.DrainConns)
	if p == nil {
		return 0
	}
	g.shortages.Note(lacking, mono.Now(), func() string { return "Pool " + p.Name })
	return n
}

// NoteAccept implements [tls.MuxOptions.OnAccept]. The longest queue gives way if few files are left.
func (g *Gateway) NoteAccept(descriptor int) {
	g.files.relief.Use(filesPerRequest)
	if int64(descriptor) < g.files.threshold.Load() {
		return
	}
	threshold := shortage.FileThreshold() // The operator may have raised the limit.
	g.files.threshold.Store(int64(threshold))
	if descriptor < threshold {
		return
	}
	g.freeFiles()

	// New clients wait in the kernel's backlog, so that the accepted ones get files for their endpoints.
	for due := mono.Now().Add(fileWait); mono.Now() < due && g.files.areComing() && shortage.OfLastFiles(); {
		backoff.Sleep(context.Background(), filePoll)
	}
	if descriptor == math.MaxInt {
		g.shortages.Note(shortage.Files, mono.Now(), g.fileHolder)
	}
}

func (g *Gateway) freeFiles() {
	g.files.scarceUntil.Store(int64(mono.Now().Add(scarceFor)))
	hasFile := func(c *tls.Conn) bool { return c.Protocol != "h3" }
	g.files.relief.Ask(func() int { return g.evict(shortage.Files, shortage.Batch(shortage.FileThreshold()), hasFile) })
}

// awaitFile follows an attempt that had no file. It reports whether to repeat it, because a pool is giving way.
// Otherwise it frees the client's file.
func (g *Gateway) awaitFile(x *exchange) bool {
	g.files.relief.Use(1)
	g.freeFiles()
	next := mono.Now().Add(filePoll)
	hasTime := next.Sub(x.visit.Begun) < fileWait && (x.visit.Due == 0 || next < x.visit.Due)
	if !hasTime || !g.files.areComing() || !x.relay.Replayable() {
		g.clients.DrainConnOf(x.client)
		return false
	}
	return backoff.Sleep(context.Background(), filePoll)
}

// takesLastFiles reports whether a request must leave the last files to other pools. Under a low limit, a hung pool
// would use them up before it has a queue that could give way. Such a request's connection is drained.
func (g *Gateway) takesLastFiles(x *exchange) bool {
	if int64(x.visit.Begun) >= g.files.scarceUntil.Load() || g.files.relief.IsUnderWay() {
		return false
	}
	isBusiest := len(g.Snapshot().Conf.Pools) > 1 && g.busiestPool() == x.visit.Pool.Name
	if !isBusiest || !shortage.OfFiles() {
		return false
	}
	g.clients.DrainConnOf(x.client) // Otherwise refused uploads and HTTP/2 clients would keep the last files.
	g.files.closedAt.Store(int64(mono.Now().Add(fileWait)))
	return true
}

// busiestPool returns the name of the busiest pool if its requests need at least a quarter of the files, or "".
func (g *Gateway) busiestPool() string {
	p, requests := g.Snapshot().Pools.Busiest()
	if p == nil || requests*filesPerRequest < shortage.FileThreshold()/4 {
		return ""
	}
	return p.Name
}

func (g *Gateway) fileHolder() string {
	if name := g.busiestPool(); name != "" {
		return "Pool " + name
	}
	return ""
}

func (g *Gateway) memoryHolder(inDocuments bool) string {
	switch owner := g.memory.Largest(inDocuments); {
	case owner.Pool != "":
		return "Pool " + owner.Pool
	case owner.Route != "":
		return "Route " + owner.Route
	}
	return ""
}

// noteShortage records whether a request that has ended with QueueFull was refused or cut for lack of memory or files.
func (g *Gateway) noteShortage(x *exchange, now mono.Time) {
	switch x.relay.Cause {
	case verdict.ShortOfFiles:
		g.shortages.Note(shortage.Files, now, g.fileHolder)
	case verdict.ShortOfMemory, verdict.ShortOfJSONMemory:
		// A move to a pool's account is refused with NoMemory by either limit.
		lacking := shortage.JSONMemory
		if x.claim.HitOverallLimit() {
			lacking = shortage.Memory
		}
		g.shortages.Note(lacking, now, func() string { return g.memoryHolder(lacking == shortage.JSONMemory) })
	}
}
