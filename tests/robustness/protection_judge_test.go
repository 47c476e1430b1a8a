package robustness

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// servedPercent is how many requests the protected gateway must serve for each 100 that the plain one serves.
const servedPercent = 98

// These bounds are those of "What protection costs" in docs/backpressure.md.
const (
	queueWait     = 10 * time.Second
	harmlessPause = 3 * time.Second  // longest pause that costs a queue nothing
	sheddingDelay = 2 * time.Second  // from the start of a backlog to the first shed request
	sheddingTail  = 10 * time.Second // from the end of the nuisance to the last shed request
	breakerTrials = time.Second      // for a half-open breaker to close
)

// pair is an innocent request with its results at both gateways.
type pair struct {
	planned
	protected, plain result
}

func (p pair) isLost() bool { return p.plain.isServed() && !p.protected.isServed() }

// comparison is the record of a trial.
type comparison struct {
	*trial
	pairs    []pair   // without those that met a stall of the machine
	answers  []result // of the protected gateway to all innocent requests
	problems []alarm  // in the protected gateway's status

	lastStatus, plainStatus []statusFinding // of the protected and the plain gateway, at the end
}

// statusFinding is a problem or a notice.
type statusFinding struct {
	Level           int // 2 for a problem
	Kind, Text, Why string
}

// designedLosses are the losses that the manual states. Each function reports whether it covers a lost request.
var designedLosses = []struct {
	name   string
	covers func(*comparison, pair) bool
}{
	{"shedding after a pause", isShedAfterPause},
	{"the queue's wait after a pause", waitedOutAfterPause},
	{"an open breaker after a pause", metOpenBreaker},
	{"a batch job that comes first", yieldedToBatch},
}

func isShedAfterPause(c *comparison, p pair) bool {
	// Without service_calls, a critical page's calls have normal priority.
	isCritical := p.page.priority == "critical" && (!p.protected.inCall || c.has(serviceCalls))
	if c.pausedPool == "" || p.protected.reason != "shed" || isCritical {
		return false
	}
	return c.during.from+sheddingDelay <= p.protected.to && p.at <= c.during.to+sheddingTail
}

// waitedOutAfterPause covers a request that waited for the queue's whole timeout, and the short wait that follows such requests.
func waitedOutAfterPause(c *comparison, p pair) bool {
	if c.pausedPool == "" || c.during.to-c.during.from <= harmlessPause || p.protected.reason != "queue_timeout" {
		return false
	}
	return c.followsTimeout(p, "queue_timeout", queueWait)
}

func metOpenBreaker(c *comparison, p pair) bool {
	if !c.hasTimeouts || p.protected.reason != "breaker_open" {
		return false
	}
	return c.followsTimeout(p, "upstream_timeout", p.page.timeout) && p.at <= c.during.to+c.settings.breakerTimeout+breakerTrials
}

// followsTimeout reports whether any innocent request had waited for a whole timeout, and failed with reason, when p failed.
func (c *comparison) followsTimeout(p pair, reason string, wait time.Duration) bool {
	return slices.ContainsFunc(c.answers, func(r result) bool {
		return r.reason == reason && r.from+wait <= min(r.to, p.protected.to)
	})
}

// yieldedToBatch covers a request of a lower priority than the batch job's. Without a fair queue, it covers the same priority too.
func yieldedToBatch(c *comparison, p pair) bool {
	if c.batch == nil || !slices.Contains([]string{"shed", "queue_timeout"}, p.protected.reason) {
		return false
	}
	rank := slices.Index(prioritiesFromLowest, p.page.priority)
	batchRank := slices.Index(prioritiesFromLowest, c.batch.priority)
	yields := rank < batchRank || (rank == batchRank && c.settings.queue == "")
	return yields && c.during.from+sheddingDelay <= p.protected.to && p.at <= c.during.to+sheddingTail
}

// designedLoss returns the name of the design that explains why p is lost, or nothing.
func (c *comparison) designedLoss(p pair) string {
	if !p.isLost() || p.at >= c.healedAt() {
		return ""
	}
	for _, d := range designedLosses {
		if d.covers(c, p) {
			return d.name
		}
	}
	return ""
}

// judge returns the violations of all invariants.
func (c *comparison) judge() []string {
	return slices.Concat(c.judgeShares(), c.judgeHealing(), c.judgeStatus())
}

// judgeShares compares the gateways for all innocent clients, for each client, and for each page.
func (c *comparison) judgeShares() (violations []string) {
	protected := map[string]int{}
	plain := map[string]int{}
	for _, p := range c.pairs {
		if c.designedLoss(p) != "" {
			continue
		}
		for _, group := range []string{"all innocent clients", fmt.Sprint("client ", p.client), "page /" + p.page.name} {
			if p.protected.isServed() {
				protected[group]++
			}
			if p.plain.isServed() {
				plain[group]++
			}
		}
	}
	for _, group := range slices.Sorted(maps.Keys(plain)) {
		if protected[group] < plain[group]*servedPercent/100 {
			violations = append(violations,
				fmt.Sprintf("%s: %d requests were served with protection, and %d without", group, protected[group], plain[group]))
		}
	}
	return violations
}

func (c *comparison) judgeHealing() (violations []string) {
	var sent, lost, served int
	for _, p := range c.pairs {
		if p.at < c.healedAt() {
			continue
		}
		sent++
		if p.isLost() {
			lost++
		}
		if p.plain.isServed() {
			served++
		}
	}
	if lost > 0 {
		violations = append(violations, fmt.Sprintf("%d of %d requests were lost %v or more after the nuisance", lost, sent, healingTime))
	}
	if served < sent*9/10 {
		violations = append(violations, fmt.Sprintf("the workload is too heavy: the plain gateway served %d of its last %d requests", served, sent))
	}
	return violations
}

func (c *comparison) judgeStatus() (violations []string) {
	for _, f := range c.lastStatus {
		if !c.mayRemain(f) {
			violations = append(violations,
				fmt.Sprintf("%v after the nuisance, the status still has %s: %s. %s", healingTime+healedTime, f.Kind, f.Text, f.Why))
		}
	}
	// With these nuisances, every page works for every client that waits for it.
	if len(c.problems) > 0 && slices.Contains([]string{"impatient client", "slow calls"}, c.nuisance) {
		first := c.problems[0]
		violations = append(violations, fmt.Sprintf("at %.1fs, the status had a %s %s", first.at.Seconds(), first.subject, first.detail))
	}
	return violations
}

// mayRemain reports whether a finding is a notice that the protections' answer to the nuisance has not caused.
func (c *comparison) mayRemain(f statusFinding) bool {
	if f.Level == 2 {
		return false
	}
	// Each dashboard fills the stock service for a moment, and a warning is about the configuration.
	if f.Kind == "pool_full" || f.Kind == "warning" {
		return true
	}
	return slices.ContainsFunc(c.plainStatus, func(plain statusFinding) bool { return plain.Kind == f.Kind })
}

// losses says who lost what, and for which reason.
func (c *comparison) losses() string {
	groups := map[string][]pair{}
	for _, p := range c.pairs {
		if !p.isLost() {
			continue
		}
		key := fmt.Sprintf("/%s (%s) for %s", p.page.name, p.page.priority, p.protected.reason)
		if p.protected.inCall {
			key += " in a call"
		}
		if design := c.designedLoss(p); design != "" {
			key += ", by design (" + design + ")"
		}
		groups[key] = append(groups[key], p)
	}
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		lost := groups[key]
		byClient := map[int]int{}
		for _, p := range lost {
			byClient[p.client]++
		}
		fmt.Fprintf(&b, "lost %d of %s, sent from %.1fs to %.1fs; by client: %s\n",
			len(lost), key, lost[0].at.Seconds(), lost[len(lost)-1].at.Seconds(), strings.TrimPrefix(fmt.Sprint(byClient), "map"))
	}
	return b.String()
}
