package pool

import (
	"cmp"
	"time"

	"weir/balancer"
	"weir/gateway/pool/load"
	"weir/internal/base/mono"
)

// This file gets a request past endpoints that don't accept its connection. Such an attempt has sent nothing, so another one is
// safe for any method, and adds no load to the servers.

const (
	// maxFailovers bounds the connects of one request.
	maxFailovers = 100
	// maxHopelessFailovers replaces it once all other endpoints are known to fail, as while a large pool is down.
	maxHopelessFailovers = 15
	// doubtfulWait is how long a request keeps connecting before it turns to an endpoint that is probably no better.
	doubtfulWait = 4 * time.Second
)

// failovers is the part of a visit that counts failed connects.
type failovers struct {
	count int  // failed connects that didn't count against retry.attempts
	slow  int  // connects that the request abandoned for another endpoint
	moves bool // whether it abandoned the last one for another endpoint
	quits bool // whether it abandoned the last one for good
}

// KeepsConnecting reports whether the attempt goes on waiting for its connection, although the dial timeout has passed.
// It does so while the request has time, and nowhere better to go. When it gives up, it notes the reason for Retry.
func (v *Visit) KeepsConnecting() bool {
	if !v.Pool.behavior.KeepsConnecting {
		return false
	}
	now := mono.Now()
	if v.Client.Gone() || !v.ReadsFrom(nil) {
		v.failovers.quits = true
		return false
	}
	if v.HasStandby || v.hasFallback || now >= cmp.Or(v.HeadDue(v.Begun, v.Due), v.Begun.Add(LongStall)) {
		return false
	}
	mayRetry := v.Overrides.conditions(v.Pool).faults[FaultConnect] && v.Degraded&load.Retries == 0
	if !mayRetry || (!v.mayFailOver() && !v.hasAttemptsLeft()) {
		return true
	}
	other := v.alternative(now)
	hasWaited := now.Sub(v.Begun) >= doubtfulWait*time.Duration(max(1, v.failovers.slow))
	if other == balancer.NoAlternative || (other < balancer.UsableAlternative && !hasWaited) {
		return true
	}
	v.failovers.slow++
	v.failovers.moves = true
	return false
}

func (v *Visit) alternative(now mono.Time) balancer.Alternative {
	if e := v.lease.Endpoint(); e != nil {
		return e.Alternative(&v.tried, now)
	}
	return balancer.NoAlternative
}

// countedTries returns the attempts that count against retry.attempts.
func (v *Visit) countedTries() int { return v.Tries - v.failovers.count }

func (v *Visit) hasAttemptsLeft() bool { return v.countedTries() < v.Overrides.attempts(v.Pool) }

// mayFailOver reports whether another failed connect is free. A retry.attempts in the file counts all attempts.
func (v *Visit) mayFailOver() bool {
	routeSets := v.Overrides != nil && v.Overrides.retry.Attempts != nil
	return !routeSets && v.Pool.behavior.FreeFailovers && v.failovers.count < maxFailovers
}

// failedToConnect reports whether the last attempt was refused, or abandoned for another endpoint. Other timeouts don't count,
// because a fallback or a dial_timeout must bound the wait. Neither does a TLS error, which is usually the same at every endpoint.
func (v *Visit) failedToConnect() bool {
	if v.failovers.moves {
		return v.Result.Fault == FaultConnect || v.Result.Fault == FaultHandshake
	}
	return v.Result.Fault == FaultConnect && v.HeadAt.Sub(v.Begun) < v.Pool.Conf.Connections.DialTimeout
}

// takeAttempt reports whether retry.attempts allows another attempt. It counts a failover.
func (v *Visit) takeAttempt() bool {
	if v.failovers.quits {
		return false
	}
	if !v.failedToConnect() || !v.mayFailOver() {
		return v.hasAttemptsLeft()
	}
	other := v.alternative(v.HeadAt)
	if other < balancer.UsableAlternative && v.failovers.count >= maxHopelessFailovers && !v.failovers.moves {
		return false
	}
	if other == balancer.DoubtfulAlternative && v.failovers.slow > 0 {
		// An endpoint that was only slow gets another turn.
		v.tried = balancer.Set{}
		v.tried.Add(v.lease.Endpoint())
	} else if other < balancer.UntriedAlternative {
		return v.Tries < v.Overrides.attempts(v.Pool)
	}
	v.failovers.count++
	return true
}

// takeBudget takes a retry from the pool's budget. The default budget spares two kinds of retry that can't overload a failing pool:
// one after a failed connect, and one that moves from a broken connection to an endpoint without failures.
func (v *Visit) takeBudget() bool {
	isHarmless := false
	switch {
	case !v.Pool.behavior.UnbudgetedFailovers:
	case v.Result.Fault == FaultConnect, v.failedToConnect():
		isHarmless = v.alternative(v.HeadAt) != balancer.NoAlternative
	case v.Result.Fault == FaultReset:
		isHarmless = v.alternative(v.HeadAt) == balancer.ServingAlternative
	}
	return isHarmless || v.Pool.balancer.Budget().Retry(v.HeadAt)
}
