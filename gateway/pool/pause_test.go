package pool

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
	"weir/shaping"
)

const pausing = `    pause_on_429: {max: 1m, default: 3s}
    connections: {max: 1, queue: 2, queue_timeout: 5s}
    retry: {on: [connect, "429", "503"], backoff: 0s, attempts: 3}
`

var tooMany = Result{Status: 429, Sent: true}

// inBubble runs f in virtual time, with a pool that has those settings.
func inBubble(t *testing.T, settings string, f func(*testing.T, *rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(max(0, -mono.Now().Sub(0))) // The bubble's clock may begin before the process did.
		f(t, newRig(t, poolYAML(settings, "127.0.0.1:1")))
	})
}

func (r *rig) refuse(t *testing.T, retryAfter string) {
	t.Helper()
	serve(t, r.visit(), "POST", response("Retry-After", retryAfter), tooMany)
}

func TestPauseLength(t *testing.T) {
	f := func(settings, retryAfter string, want time.Duration) {
		t.Helper()
		inBubble(t, settings, func(t *testing.T, r *rig) {
			r.refuse(t, retryAfter)
			if got := r.pool.Paused(); got.Retry != want || got.Refuses() != (want > 0) || len(r.PauseBegun()) != min(1, int(want)) {
				t.Errorf("Retry-After %q gives %+v, want a pause of %v", retryAfter, got, want)
			}
		})
	}
	f(pausing, "7", 7*time.Second)
	f(pausing, "1.5", 1500*ms)
	f(pausing, "0", 0)
	f(pausing, "86400", time.Minute)
	f(pausing, "99999999999999999999", time.Minute)
	for _, unusable := range []string{"", "soon", "-5", "1e3"} {
		f(pausing, unusable, 3*time.Second)
	}
	f("    pause_on_429: {default: 0s}\n", "", 0)
	f("", "7", 0)
}

func TestPauseUntilDate(t *testing.T) {
	now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	f := func(date string, want time.Duration) {
		t.Helper()
		h := response("Date", date)
		h.Add("Retry-After", "Fri, 01 Jan 2027 12:00:10 GMT")
		if got, ok := pauseAsked(h, now); got != want || !ok {
			t.Errorf("Date %q gives %v, want %v", date, got, want)
		}
	}
	f("", 10*time.Second)
	f("Fri, 01 Jan 2027 12:00:05 GMT", 5*time.Second)
	f("Fri, 01 Jan 2027 11:59:55 GMT", 15*time.Second)
	f("Fri, 01 Jan 2027 12:00:11 GMT", 0)
}

func TestAwaitPause(t *testing.T) {
	inBubble(t, pausing, func(t *testing.T, r *rig) {
		await := func(wantWait, wantRetry time.Duration, fields ...string) {
			v := r.visit(fields...)
			if got := v.AwaitPause(r.pool); v.PausedFor != wantWait || got.Retry != wantRetry || got.Refuses() != (wantRetry > 0) {
				t.Errorf("%+v after %v, want a wait of %v and a Retry of %v", got, v.PausedFor, wantWait, wantRetry)
			}
		}
		await(0, 0)
		r.refuse(t, "7")
		await(0, 7*time.Second) // The queue's timeout is shorter.
		time.Sleep(3 * time.Second)
		await(0, 4*time.Second, "X-Request-Timeout: 3")
		go await(4*time.Second, 0)
		go await(4*time.Second, 0)
		synctest.Wait()
		await(0, 4*time.Second) // The queue is full.
		if view := r.pool.view(); view.Pause.Waiting != 2 || view.Pause.LeftMS != 4000 || view.Waiting != 0 {
			t.Errorf("the view has the pause %+v, and %d queued requests", view.Pause, view.Waiting)
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()

		// A waiting request is refused once the pause is extended beyond its wait.
		r.refuse(t, "2")
		go await(1100*ms, 29950*ms)
		time.Sleep(1050 * ms)
		r.ReceivePauses(PauseNotices{"api": {Length: 30 * time.Second, Left: 30 * time.Second}, "other": {}}, mono.Now())
		time.Sleep(time.Second)
		synctest.Wait() // The race detector doesn't know that a sleep outlasts the request.
		if own, all := r.Pauses(mono.Now()); len(own) != 0 || all["api"].Left != 29*time.Second {
			t.Errorf("the gateway announces %v of %v", own, all)
		}

		reload(t, r, poolYAML("", "127.0.0.1:1"))
		await(0, 0)
		if view := r.pool.view(); view.Pause != nil {
			t.Errorf("the pause %+v outlives its setting", view.Pause)
		}
	})
}

func TestRetryWaitsForPause(t *testing.T) {
	f := func(retryAfter string, wantTries int, wantWait time.Duration) {
		t.Helper()
		inBubble(t, pausing, func(t *testing.T, r *rig) {
			v := r.visit()
			serve(t, v, "GET", response("Retry-After", retryAfter), tooMany, Result{Status: 200, Sent: true})
			if v.Tries != wantTries || v.PausedFor != wantWait {
				t.Errorf("Retry-After %s gives %d attempts and a wait of %v", retryAfter, v.Tries, v.PausedFor)
			}
		})
	}
	f("2", 2, 2*time.Second)
	f("6", 1, 0)
}

func TestRefusalIsNoLatencySample(t *testing.T) {
	for settings, want := range map[string]shaping.Sample{pausing: shaping.Ignore, "": shaping.Success} {
		v := newRig(t, poolYAML(settings, "127.0.0.1:1")).visit()
		serve(t, v, "POST", response("Retry-After", "1"), tooMany)
		if got := v.sample(); got != want {
			t.Errorf("the sample is %v with the settings %q", got, settings)
		}
	}
}

// units are RetryLimits with that many units left. onCharge may be nil.
type units struct {
	left     int
	onCharge func()
}

func (u *units) Charged() bool { return true }

func (u *units) Charge(mono.Time, interface{ Gone() bool }) (func(sent bool), bool) {
	if u.left == 0 {
		return nil, false
	}
	u.left--
	if u.onCharge != nil {
		u.onCharge()
	}
	return func(sent bool) {
		if !sent {
			u.left++
		}
	}, true
}

func TestRetryWithinLimits(t *testing.T) {
	unavailable, unreached := Result{Status: 503, Sent: true}, Result{Fault: FaultConnect}
	f := func(left int, pause time.Duration, wantLeft int, script ...Result) {
		t.Helper()
		inBubble(t, "    pause_on_429: {}\n    retry: {attempts: 3}\n", func(t *testing.T, r *rig) {
			limits, v := &units{left: left}, r.visit()
			if pause > 0 {
				limits.onCharge = func() {
					limits.onCharge = nil
					r.pool.pause.Begin(pause, mono.Now(), mono.Now())
				}
			}
			v.TakeSeat()
			for again := true; again; again = v.RetryWithin(limits, "GET") {
				if _, refusal := v.Lease(false); refusal != (verdict.Verdict{}) {
					t.Fatal(refusal)
				}
				v.Report(script[v.Tries-1], new(http1.Head))
			}
			v.Leave(mono.Now())
			holds(t, r.pool, 0, 0, 0)
			if v.Tries != len(script) || limits.left != wantLeft {
				t.Errorf("%d attempts leave %d units, want %d and %d", v.Tries, limits.left, len(script), wantLeft)
			}
		})
	}
	f(5, 0, 3, unavailable, unavailable, unavailable)
	f(1, 0, 0, unavailable, unavailable)
	f(0, 0, 0, unavailable)
	f(0, 0, 0, unreached, unavailable) // The request's own charge was still unused.

	// A pause begins while the retry waits for its turn.
	f(5, time.Minute, 5, unavailable)
	f(5, 100*ms, 4, unavailable, Result{Status: 200, Sent: true})
}

func TestServerTime(t *testing.T) {
	f := func(r Result, want time.Duration) {
		t.Helper()
		if got := r.ServerTime(100, 500); got != want {
			t.Errorf("%+v took %v, want %v", r, got, want)
		}
	}
	f(Result{Sent: true}, 400)
	f(Result{Sent: true, UploadEnd: 450}, 50)
	f(Result{Sent: true, UploadEnd: mono.Never}, 0)
	f(Result{Fault: FaultConnect}, 0)
}
