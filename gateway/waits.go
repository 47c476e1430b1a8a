package gateway

import (
	"net/http"

	"weir/gateway/pool"
	"weir/gateway/request/servicecall"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/telemetry/responses"
)

// This file measures how long clients wait for their response headers, and where that time goes.

// poolCell counts the requests that a route sends to one pool.
type poolCell struct {
	pool    *pool.Pool      // nil for the requests that the route answers itself
	account *budget.Account // the pool's
	*responses.Cell
}

// compileCells gives a route a cell for each of its pools, after the one for its own responses.
func (g *Gateway) compileCells(r *Route) {
	table := &g.hub.Responses
	r.cells = []poolCell{{Cell: table.Cell(responses.Key{Route: r.Conf.Name})}}
	add := func(p *pool.Pool) {
		if p != nil {
			r.cells = append(r.cells, poolCell{p, g.accountOf(r, p), table.Cell(responses.Key{Route: r.Conf.Name, Pool: p.Name})})
		}
	}
	for _, t := range r.Targets {
		add(t.Pool)
	}
	add(r.fallback)
}

// retainCells drops the cells that no route of s has.
func (g *Gateway) retainCells(s *Snapshot) {
	keep := map[*responses.Cell]bool{}
	for _, r := range s.Routes {
		for _, c := range r.cells {
			keep[c.Cell] = true
		}
	}
	g.hub.Responses.Retain(keep)
}

// cell returns the cell of a pool, which may be nil.
func (r *Route) cell(p *pool.Pool) *responses.Cell {
	for _, c := range r.cells {
		if c.pool == p {
			return c.Cell
		}
	}
	return r.cells[0].Cell
}

// observe counts the request's wait in a cell, and keeps it for the outcome.
func (x *exchange) observe(cell *responses.Cell, ending responses.Ending, wait responses.Wait) {
	x.waited = wait
	cell.Observe(ending, wait)
	if x.request.Chain.Source != servicecall.Off {
		x.weighClient(ending, wait)
	}
}

// timeResponse counts a pool's response when it begins, because a stream may last for hours.
func (x *exchange) timeResponse() {
	v := &x.visit
	switch cell := x.Route.cell(v.Pool); {
	case v.Result.Status == http.StatusTooManyRequests || v.Result.Code == grpc.ResourceExhausted:
		x.observe(cell, responses.Throttled, x.waitUntil(v.HeadAt))
	case v.LongPoll:
	case v.Result.Status >= http.StatusInternalServerError || v.Result.Code.ServerError():
		x.observe(cell, responses.Failed, x.waitUntil(v.HeadAt))
	default:
		x.observe(cell, responses.Answered, x.waitUntil(v.HeadAt))
	}
}

// timeOwnResponse counts a request that is about to get a stored or fixed response.
func (x *exchange) timeOwnResponse() {
	if x.isLongPoll() {
		return
	}
	ending := responses.Answered
	if x.relay.Reason != verdict.Pass { // The response stands in for the pool's.
		ending = responses.Failed
	}
	x.observe(x.Route.cell(x.visit.Pool), ending, x.waitUntil(mono.Now()))
}

// timeRefusal counts a refused request. Immediate refusals are not timed, because a flood of them would hide all other waits.
func (x *exchange) timeRefusal(reason verdict.Reason) {
	v := &x.visit
	switch {
	case x.Route == nil:
	case reason == verdict.Limited || (reason == verdict.Paused && !x.substituted):
		x.Route.cell(nil).Limit()
	case reason == verdict.Unauthenticated && x.status >= http.StatusInternalServerError: // The auth service has failed.
		x.observe(x.Route.cell(nil), responses.Failed, responses.Wait{Auth: mono.Now().Sub(x.request.Start)})
	case reason == verdict.ClientGone:
		x.timeDeparture()
	case reason == verdict.QueueFull && v.Tries > 0: // The gateway lacked memory or a file, so the pool has not failed.
	case !v.LongPoll && (v.Tries > 0 || v.Queued > 0):
		x.observe(x.Route.cell(v.Pool), responses.Failed, x.waitUntil(mono.Now()))
	}
}

// timeDeparture counts a request whose client has left.
func (x *exchange) timeDeparture() {
	v := &x.visit
	p := v.Pool
	if p == nil && x.cache.Route != nil { // The request has waited for another one to fill the cache.
		p = x.target().Pool
	}
	if policy := x.bill.DelayedBy(); policy != "" && v.Tries == 0 && v.Queued == 0 {
		x.snapshot.Policies.CountDeparture(policy)
	}
	var wait responses.Wait
	if isDue := !x.isLongPoll() && v.Result.UploadEnd != mono.Never; isDue {
		wait = x.waitUntil(mono.Now())
	}
	x.observe(x.Route.cell(p), responses.Abandoned, wait)
}

// isLongPoll is Visit.LongPoll, but also holds before a pool is asked.
func (x *exchange) isLongPoll() bool { return x.Route.Conf.Hold == "request" }

// awaitBandwidth waits until a body that is whole in memory may be sent.
func (x *exchange) awaitBandwidth() verdict.Verdict {
	began := mono.Now()
	v := x.visit.Pace(&x.relay.Upload, x.relay.Unpaced())
	x.pacedFor += mono.Now().Sub(began)
	return v
}

// waitUntil splits the request's time up to end. It leaves out the client's upload.
func (x *exchange) waitUntil(end mono.Time) responses.Wait {
	v := &x.visit
	w := responses.Wait{Auth: x.authTime, Limits: x.bill.Took() + v.PausedFor + x.pacedFor, Queue: v.Queued}
	if v.Result.UploadEnd != 0 { // The upload may still be running, so its time can't be read.
		w.Server = v.Result.ServerTime(v.Begun, end)
		return w
	}
	w.Server = max(0, end.Sub(x.request.Start)-x.client.UploadTime()-w.Auth-w.Limits-w.Queue)
	return w
}
