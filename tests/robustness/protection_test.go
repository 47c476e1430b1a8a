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
	maxStalled     = 3 * time.Second // sum of stalls above which a trial gets no verdict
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
		if r.isGuilty {
			continue
		}
		c.answers = append(c.answers, p.protected)
		if h.disturbed(p.protected.span) {
			stalled++
			continue
		}
		c.pairs = append(c.pairs, p)
	}
	stalledFor := h.stalledFor(span{0, tr.end()})
	t.Logf("%v\n%d innocent requests are judged, and %d met a long stall; the machine stalled for %v\n%s",
		tr, len(c.pairs), stalled, stalledFor.Round(time.Millisecond), c.losses())
	// Stalls take capacity from the servers, so they would be a second nuisance.
	if stalledFor > maxStalled {
		t.Skipf("the machine stalled for over %v", maxStalled)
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
	var clients sync.WaitGroup
	defer clients.Wait()
	clients.Go(func() {
		for i, r := range tr.requests {
			due := max(r.at, h.now())
			time.Sleep(due - h.now())
			if now := h.now(); now-due > shortStall {
				h.stalls = append(h.stalls, span{due, now})
			}
			clients.Go(func() { protected.send(i) })
			clients.Go(func() { plain.send(i) })
		}
	})
	for h.now() < tr.end() {
		time.Sleep(min(statusInterval, tr.end()-h.now()))
		problems, _ := protected.gateway.problems() // A stall can cost a reading. The last one below must succeed.
		h.addAlarms(problems)
	}
	c := &comparison{trial: tr, problems: h.alarms}
	c.lastStatus = protected.gateway.findings(t)
	c.plainStatus = plain.gateway.findings(t)
	return c
}

// findings returns what g's status lists.
func (g *gateway) findings(t *testing.T) []statusFinding {
	var status struct{ Problems []statusFinding }
	eventually(t, g.name+" gives its status", func() bool { return g.api("GET", "/api/v1/status", nil, &status) == nil })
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
