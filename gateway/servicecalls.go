package gateway

import (
	"fmt"
	"slices"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/servicecall"
	"weir/internal/base/mono"
	"weir/internal/config/resolved"
	"weir/internal/telemetry/responses"
)

// This file connects the pipeline to service_calls. Package servicecall has the header, and package pool the effect on queues.

// ReadChain gives a request the context that it passes on to its calls. Only a listed listener inherits one.
// The configuration must have service_calls.
func (s *Snapshot) ReadChain(r *request.Request) {
	if slices.Contains(s.Conf.ServiceCalls.Listeners, r.Listener) {
		r.Chain = servicecall.Read(r.Head, time.Now())
	} else {
		r.Chain = servicecall.New(servicecall.Client, time.Now())
	}
}

// compileCallCounters creates the series of weir_service_calls_total, if there are listeners for such calls.
func (g *Gateway) compileCallCounters(s *Snapshot) {
	if c := s.Conf.ServiceCalls; c == nil || len(c.Listeners) == 0 {
		return
	}
	for source := servicecall.Inherited; source < servicecall.Sources; source++ {
		s.serviceCalls[source] = g.hub.ServiceCalls(source.String())
	}
}

// joinChain reads a request's context, and counts it if it is a call.
func (x *exchange) joinChain() {
	x.snapshot.ReadChain(&x.request)
	if source := x.request.Chain.Source; source.IsCall() {
		x.snapshot.serviceCalls[source].Inc()
	}
}

// judgeInheritance ends a period of g.calls.
func (g *Gateway) judgeInheritance() {
	s := g.Snapshot()
	if s == nil || s.serviceCalls[servicecall.Inherited] == nil {
		return
	}
	var totals servicecall.Counts
	for source := servicecall.Inherited; source < servicecall.Sources; source++ {
		totals[source] = s.serviceCalls[source].Value()
	}
	g.calls.Step(totals)
}

// OrphanCalls says why most service calls inherit nothing. It returns "" if they do inherit.
func (g *Gateway) OrphanCalls() string {
	o := g.calls.Orphans()
	if o == nil || g.Snapshot().serviceCalls[servicecall.Inherited] == nil {
		return ""
	}
	cause := "they lack weir's member of the baggage header. Have your services pass that header on"
	switch o.Source {
	case servicecall.Malformed:
		cause = "weir's member of their baggage header is malformed. Have your services pass it on unchanged"
	case servicecall.Expired:
		cause = "weir's member of their baggage header has expired. Check that the gateways' clocks agree"
	}
	return fmt.Sprintf("%d of the last %d service calls inherited no priority or tenant, because %s", o.Count, o.Calls, cause)
}

// weighClient counts whether a client was served or has given up, for the calls of the requests that follow.
func (x *exchange) weighClient(ending responses.Ending, wait responses.Wait) {
	v, r := &x.visit, &x.request
	accepted, _ := r.Header("accept")
	if v.Pool == nil || v.LongPoll || r.Upgrade || accepted == "text/event-stream" {
		return
	}
	now := mono.Now()
	switch {
	case ending == responses.Abandoned || (ending == responses.Failed && v.RanOutOfTime(now)):
		if wait.Queue+wait.Server > resolved.ShortWait {
			v.NoteGaveUp(x.groupID, now)
		}
	case v.HeadAt != 0:
		v.NoteServed(x.groupID)
	}
}
