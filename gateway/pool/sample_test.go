package pool

import (
	"testing"
	"time"

	"weir/internal/net/grpc"
	"weir/shaping"
	"weir/shaping/overload"
)

const adaptiveYAML = "backpressure: {concurrency: {algorithm: gradient}}"

// lastObservation is an estimator that keeps what it was last told.
type lastObservation struct{ shaping.Observation }

func (*lastObservation) Limit() int { return 1 }

func (l *lastObservation) Observe(o shaping.Observation) int {
	l.Observation = o
	return 1
}

// observe leases the visit's gate with one permit, so that its observations arrive unchanged. The visit gets route 7.
func observe(v *Visit) (*lastObservation, *shaping.Lease) {
	seen := new(lastObservation)
	lease := v.Pool.gate.Lease(func() {}, v.Begun)
	lease.SetTerms(shaping.Terms{Seats: 1}, v.Begun)
	v.Pool.gate.Reshape(shaping.GateConfig{Estimator: seen}, v.Begun)
	v.Route = 7
	return seen, lease
}

func TestErrorsAreObservedApart(t *testing.T) {
	f := func(r Result, route uint32, refused bool) {
		t.Helper()
		v := routedVisit(t, "", "", adaptiveYAML)
		seen, _ := observe(v)
		r.Sent = true
		begin(t, v).Report(r, response("", ""))
		v.Leave(v.HeadAt)
		if seen.Route != route || seen.Refused != refused || seen.Crowd != 1 {
			t.Errorf("got %+v", seen)
		}
	}
	f(Result{Status: 304}, 7, false)
	f(Result{Status: 200, Code: grpc.OK}, 7, false)
	f(Result{Status: 200, Code: grpc.NotFound}, overload.ErrorsOf(7), false)
	f(Result{Status: 401}, overload.ErrorsOf(7), false)
	f(Result{Status: 500}, overload.ErrorsOf(7), false)
	f(Result{Status: 504}, 7, false)
	f(Result{Status: 503}, 7, true)
	f(Result{Fault: FaultReset}, 7, true)
}

func TestStreamLatency(t *testing.T) {
	f := func(pool, route, method string, end func(*Visit), permits int, sample shaping.Sample, rtt time.Duration) {
		t.Helper()
		v := routedVisit(t, pool, route, adaptiveYAML)
		seen, _ := observe(v)
		begin(t, v).Report(Result{Status: 200, Sent: true, UploadEnd: v.Begun.Add(90 * ms)}, response("", ""))
		v.HeadAt = v.Begun.Add(100 * ms)
		v.NoteStream(method)
		v.BecomeStream(v.HeadAt)
		holds(t, v.Pool, permits, 1, 0)
		end(v)
		v.Leave(v.HeadAt.Add(time.Second))
		if head := v.Pool.gate.ResponseTime(); seen.Sample != sample || seen.RTT != rtt || head > 10*ms {
			t.Errorf("got %+v, and a response time of %v", seen, head)
		}
	}
	whole := func(v *Visit) { v.CallEnd(nil) }
	f("", "", "GET", whole, 0, shaping.Success, 10*ms)
	f("connections: {max: 9}", "", "GET", whole, 1, shaping.Success, 10*ms)
	f("", "hold: body", "GET", whole, 1, shaping.Success, 1010*ms)
	f("", "", "POST", whole, 1, shaping.Success, 1010*ms)
	f("", "", "POST", func(*Visit) {}, 1, shaping.Abandoned, 1010*ms)
	f("", "", "POST", func(v *Visit) { v.BecomeTunnel(v.HeadAt) }, 1, shaping.Ignore, 10*ms)
}

func TestExemptVisit(t *testing.T) {
	v := routedVisit(t, "", "", adaptiveYAML)
	seen, lease := observe(v)
	lease.SetOverload(overload.Status{State: overload.Limiting, Exempt: []uint32{7}}, 1)
	v.Pool.gate.TryEnter()
	v.Preemptible = true
	begin(t, v)
	if v.Pool.preemptible.HasBelow(shaping.Critical) {
		t.Error("a request without a permit can be preempted")
	}
	v.Leave(v.Begun)
	holds(t, v.Pool, 1, 0, 0)
	if seen.Route != 7 || seen.Crowd != 1 || seen.InFlight != 1 {
		t.Errorf("got %+v", seen)
	}
}

func TestOnlyWrittenBoundsBind(t *testing.T) {
	f := func(pool, concurrency, queue string, floor, most, length int) {
		t.Helper()
		v := routedVisit(t, pool, "", "backpressure: {concurrency: {algorithm: gradient, "+concurrency+"}, queue: {"+queue+"}}")
		gate, tuning, _ := v.Pool.sized(10)
		if gate.Floor != floor || tuning.Max != most || gate.MaxLength != length {
			t.Errorf("got %+v and %+v", gate, tuning)
		}
	}
	f("", "", "", 0, 10240, 10000)
	f("", "min: 8, max: 4096", "max_length: 1024", 8, 4096, 1024)
	f("", "min: 2, max: 5000", "max_wait: 500ms", 2, 5000, 10000)
	f("connections: {queue: 5}", "", "", 0, 10240, 5)
	f("connections: {queue: 0}", "", "", 0, 10240, 0)
}
