package robustness

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	// trialsAtOnce doesn't follow -parallel, because a trial's servers sleep and its gateways are nearly idle.
	trialsAtOnce   = 10
	statusInterval = 2 * time.Second
)

// TestProtectionAgainstNone sends the same traffic through a gateway with protections and one without.
func TestProtectionAgainstNone(t *testing.T) {
	prepare(t)
	t.Parallel()
	slots := make(chan struct{}, trialsAtOnce)
	var trials sync.WaitGroup
	for _, seed := range trialSeeds(t) {
		slots <- struct{}{}
		trials.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runTrial(t, drawTrial(seed)) })
		})
	}
	trials.Wait()
}

// trialSeeds returns the seeds that PROTECTION_SEEDS lists, or else SEEDS seeds from SEED on.
func trialSeeds(t *testing.T) (seeds []uint64) {
	for word := range strings.FieldsSeq(os.Getenv("PROTECTION_SEEDS")) {
		seed, err := strconv.ParseUint(word, 10, 16)
		if err != nil {
			t.Fatalf("PROTECTION_SEEDS must be numbers up to 65535, separated by spaces: %v", err)
		}
		seeds = append(seeds, seed)
	}
	if len(seeds) > 0 {
		return seeds
	}
	first := number(t, "SEED", 1)
	for i := range number(t, "SEEDS", 3) {
		seeds = append(seeds, first+i)
	}
	return seeds
}

func runTrial(t *testing.T, tr *trial) {
	dir, err := os.MkdirTemp("", fmt.Sprintf("weir-protection-%d-", tr.seed))
	must(t, err)
	t.Cleanup(func() {
		if !t.Failed() {
			must(t, os.RemoveAll(dir))
		}
	})
	h := newHistory()
	protected := startArm(t, tr, h, filepath.Join(dir, "protected"), true)
	plain := startArm(t, tr, h, filepath.Join(dir, "plain"), false)
	c := play(t, h, protected, plain)
	checkLogs(t, []*gateway{protected.gateway, plain.gateway})

	var stalled int
	var lines []string
	for i, r := range tr.requests {
		p := pair{planned: r, protected: protected.results[i], plain: plain.results[i]}
		lines = append(lines, p.String())
		switch {
		case r.isGuilty:
		case h.disturbed(p.protected.span):
			stalled++
		default:
			c.pairs = append(c.pairs, p)
		}
	}
	t.Logf("%v\n%d innocent requests are judged, and %d met a stall of the machine\n%s", tr, len(c.pairs), stalled, c.losses())
	if stalled > len(c.pairs) {
		t.Skip("the machine stalled for most of the trial")
	}
	for _, v := range c.judge() {
		t.Error(v)
	}
	if t.Failed() {
		must(t, os.WriteFile(filepath.Join(dir, "requests"), []byte(strings.Join(lines, "\n")), 0o600))
		t.Logf("Repeat it with: make robustness SEED=%d SEEDS=1 RUN=Protection\nAll requests and logs are in %s\n%s",
			tr.seed, dir, tr.config(protected))
	}
}

// play sends the trial's requests to both arms, and reads the protected gateway's status meanwhile.
func play(t *testing.T, h *history, protected, plain *arm) *comparison {
	tr := protected.trial
	h.start = time.Now()
	l := &load{history: h, done: make(chan struct{})}
	l.watchForStalls()
	l.clients.Go(func() {
		for i, r := range tr.requests {
			time.Sleep(r.at - h.now())
			l.clients.Go(func() { protected.send(i) })
			l.clients.Go(func() { plain.send(i) })
		}
	})
	for h.now() < tr.end() {
		time.Sleep(min(statusInterval, tr.end()-h.now()))
		problems, err := protected.gateway.problems()
		if err != nil {
			t.Error("read the status:", err)
		}
		h.addAlarms(problems)
	}
	c := &comparison{trial: tr, problems: h.alarms}
	c.lastStatus = protected.gateway.findings(t)
	c.plainStatus = plain.gateway.findings(t)
	close(l.done)
	l.clients.Wait()
	return c
}

// findings returns what g's status lists.
func (g *gateway) findings(t *testing.T) []statusFinding {
	var status struct{ Problems []statusFinding }
	if err := g.api("GET", "/api/v1/status", nil, &status); err != nil {
		t.Error("read the status:", err)
	}
	return status.Problems
}

func (tr *trial) String() string {
	return fmt.Sprintf("seed %d: %s against %s\nfrom %v to %v, %s\n%d people; the shop has %d workers and the stock service %d, at %.0f%%",
		tr.seed, strings.Join(tr.protections, ", "), tr.nuisance, tr.during.from, tr.during.to, tr.description,
		len(tr.people), tr.shopWorkers, tr.stockWorkers, 100*tr.utilization)
}

func (p pair) String() string {
	return fmt.Sprintf("%06.3fs client %d /%s: protected %v; plain %v", p.at.Seconds(), p.client, p.page.name, p.protected, p.plain)
}

func (r result) String() string {
	ending := r.reason
	if r.isServed() {
		ending = "served"
	}
	if r.inCall {
		ending += " in a call"
	}
	return fmt.Sprintf("%s after %v", ending, (r.to - r.from).Round(time.Millisecond))
}
