package pool

import (
	"bytes"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"weir/gateway/pool/pause"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
)

// This file makes a pool with pause_on_429 send nothing for as long as its servers ask.

// pausePoll is how often a waiting request checks that its client is still there, and that the pause still lasts.
const pausePoll = 100 * time.Millisecond

// Pauses reports whether the pool obeys its servers' 429.
func (p *Pool) Pauses() bool { return p.Conf.PauseOn429 != nil }

// Paused returns the verdict on a request that can't be sent now because of a pause, or Pass.
func (p *Pool) Paused() verdict.Verdict {
	if !p.Pauses() {
		return verdict.Verdict{}
	}
	return pauseVerdict(p.pause.Left(mono.Now()))
}

func pauseVerdict(left time.Duration) verdict.Verdict {
	if left == 0 {
		return verdict.Verdict{}
	}
	return verdict.Verdict{Reason: verdict.Paused, Retry: left, Detail: "the upstream service has asked the gateway to pause"}
}

// MayPause reports whether some pool obeys its servers' 429.
func (r *Registry) MayPause() bool {
	return slices.ContainsFunc(r.current.Load().pools, (*Pool).Pauses)
}

// longestPause returns the bound of p's pauses, which is 0 if it has none.
func (p *Pool) longestPause() time.Duration {
	if !p.Pauses() {
		return 0
	}
	return p.Conf.PauseOn429.Max
}

// obey begins the pause that a response asks for, if any. sent is when its request was sent. It reports whether p obeys such
// responses.
func (p *Pool) obey(status int, response *http1.Head, sent, now mono.Time) bool {
	if status != http.StatusTooManyRequests || !p.Pauses() {
		return false
	}
	length, ok := pauseAsked(response, time.Now())
	if !ok {
		length = p.Conf.PauseOn429.Default
	}
	if p.pause.Begin(length, sent, now) {
		select {
		case p.pauseBegun <- struct{}{}:
		default:
		}
	}
	return true
}

// pauseAsked reads Retry-After. It compares a date with the response's own Date, so the server's clock may be wrong.
func pauseAsked(response *http1.Head, now time.Time) (time.Duration, bool) {
	value, _ := response.Lookup("retry-after")
	if !bytes.ContainsFunc(value, isNotDecimal) { // Some servers send fractions.
		seconds, err := strconv.ParseFloat(string(value), 64)
		return time.Duration(min(seconds, math.MaxInt32) * float64(time.Second)), err == nil
	}
	date, _ := response.Lookup("date")
	if serverNow, err := http.ParseTime(string(date)); err == nil {
		now = serverNow
	}
	return http1.ParseRetryAfter(string(value), now)
}

func isNotDecimal(r rune) bool { return r != '.' && (r < '0' || r > '9') }

// AwaitPause waits until the pause of p is over, if there is one. It refuses at once if the request can't wait that long, or if as
// many requests are waiting as the pool's queue holds. The request must hold no permit. Afterwards it counts as just arrived.
//
// The wait is not part of the queue's statistics, so neither load shedding nor an adaptive limit takes it for overload.
func (v *Visit) AwaitPause(p *Pool) verdict.Verdict {
	before := v.PausedFor
	refusal := v.awaitPause(p, mono.Never)
	if refusal.Refuses() {
		v.Pool = p // for the log
	} else if v.PausedFor > before {
		v.Request.Resumed = mono.Now()
	}
	return refusal
}

func (v *Visit) awaitPause(p *Pool, due mono.Time) verdict.Verdict {
	if !p.Paused().Refuses() {
		return verdict.Verdict{}
	}
	since := mono.Now()
	due = min(due, v.pauseDue(p, since))
	defer p.pausedRequests.Add(-1)
	if p.pausedRequests.Add(1) > int64(p.gateConf.MaxLength) || p.pause.End() > due {
		return p.Paused()
	}

	v.Request.Enter(request.StagePause, since)
	defer func() { v.PausedFor += mono.Now().Sub(since) }()
	for left := p.pause.Left(since); left > 0; left = p.pause.Left(mono.Now()) {
		if p.pause.End() > due { // The pause has been extended.
			return pauseVerdict(left)
		}
		time.Sleep(min(left, pausePoll)) //nolint:forbidigo // a client's disconnect can only be polled
		if v.Client.Gone() {
			return verdict.Gone
		}
	}
	return verdict.Verdict{}
}

// CanAwaitPause reports whether AwaitPause would wait for a running pause, rather than refuse at once.
func (v *Visit) CanAwaitPause(p *Pool) bool {
	return p.pausedRequests.Load() < int64(p.gateConf.MaxLength) && p.pause.End() <= v.pauseDue(p, mono.Now())
}

// pauseDue returns until when the request may wait for a pause of p.
func (v *Visit) pauseDue(p *Pool, now mono.Time) mono.Time {
	r := v.Request
	due := min(now.Add(p.gateConf.MaxWait-v.Queued-v.PausedFor), ClientDeadline(r))
	if r.LatencyTarget > 0 && !v.LongPoll {
		due = min(due, r.Start.Add(r.LatencyTarget))
	}
	return due
}

// PauseNotices describe running pauses to other gateways, by pool.
type PauseNotices map[string]pause.Notice

// PauseBegun signals that a 429 has begun or extended a pause at this gateway. It is for one receiver.
func (r *Registry) PauseBegun() <-chan struct{} { return r.pauseBegun }

// Pauses returns the running pauses: those that this gateway must announce, and all of them.
func (r *Registry) Pauses(now mono.Time) (own, all PauseNotices) {
	own, all = PauseNotices{}, PauseNotices{}
	for _, p := range r.current.Load().pools {
		n, isOwn := p.pause.Notice(now)
		if n.Left == 0 {
			continue
		}
		all[p.Name] = n
		if isOwn {
			own[p.Name] = n
		}
	}
	return own, all
}

// ReceivePauses takes the pauses of another gateway. Pools without pause_on_429 ignore them.
func (r *Registry) ReceivePauses(notices PauseNotices, now mono.Time) {
	for name, n := range notices {
		if p := r.current.Load().Get(name); p != nil {
			p.pause.Receive(n, now)
		}
	}
}

// PauseView is a running pause as the admin API shows it.
type PauseView struct {
	Until   time.Time `json:"until" doc:"When the pause ends."`
	LeftMS  int64     `json:"left_ms" doc:"The remaining time, in milliseconds."`
	Waiting int       `json:"waiting" doc:"The number of requests that are waiting at this gateway for the pause to end."`
}

// pauseView returns nil unless the pool is paused.
func (p *Pool) pauseView(now mono.Time) *PauseView {
	left := p.pause.Left(now)
	if left == 0 {
		return nil
	}
	return &PauseView{
		Until:   now.Add(left).Wall().UTC().Truncate(time.Millisecond),
		LeftMS:  verdict.RoundUp(left, time.Millisecond),
		Waiting: int(p.pausedRequests.Load()),
	}
}

// PauseStats returns the metrics of the pools that obey 429.
func (s *Set) PauseStats() (all []telemetry.PauseStats) {
	for _, p := range s.pools {
		if p.Pauses() {
			all = append(all, telemetry.PauseStats{Pool: p.Name, Pauses: p.pause.Count(), Left: p.pause.Left(mono.Now())})
		}
	}
	return all
}
