package robustness

import (
	"testing"
	"time"
)

// TestTrialsCoverEveryPair shows that 36 seeds pair each nuisance with each protection, and that none overloads a server.
func TestTrialsCoverEveryPair(t *testing.T) {
	met := map[[2]string]bool{}
	for seed := uint64(1); seed <= 36; seed++ {
		tr := drawTrial(seed)
		for _, p := range tr.protections {
			met[[2]string{tr.nuisance, p}] = true
		}
	}
	if want := len(nuisances) * len(protections); len(met) != want {
		t.Errorf("36 seeds have %d pairs of a nuisance and a protection, want %d", len(met), want)
	}
	for seed := range uint64(300) {
		tr := drawTrial(seed)
		shop, stock := tr.busyWorkers()
		busiest := max(shop/float64(tr.shopWorkers), stock/float64(tr.stockWorkers))
		if busiest > maxUtilization+0.001 || tr.flowTo("dashboard").rate <= 0 {
			t.Errorf("seed %d uses %.0f%% of a server, with %.2f dashboards a second", seed, 100*busiest, tr.flowTo("dashboard").rate)
		}
	}
}

// TestJudgeProtection shows which losses fail a trial. Its client sends a request every 100 ms.
func TestJudgeProtection(t *testing.T) {
	pause := trial{pausedPool: "shop"}
	lowBatch := trial{batch: &page{priority: "low"}}
	fairBatch := trial{batch: &page{priority: "low"}, settings: protectionSettings{queue: "{by: ip}"}}
	timeouts := trial{pausedPool: "shop", hasTimeouts: true, settings: protectionSettings{breakerTimeout: 4 * time.Second}}
	for name, c := range map[string]struct {
		trial    trial
		priority string
		reason   string
		from, to float64 // seconds in which requests are lost
		earlier  result  // another request's
		fails    bool
	}{
		"a few losses":                 {reason: "shed", from: 9, to: 9.5},
		"over 2%":                      {reason: "shed", from: 9, to: 10, fails: true},
		"one late loss":                {reason: "shed", from: 28, to: 28.1, fails: true},
		"shed after a pause":           {trial: pause, reason: "shed", from: 9, to: 20},
		"shed too early":               {trial: pause, reason: "shed", from: 6, to: 20, fails: true},
		"shed for too long":            {trial: pause, reason: "shed", from: 9, to: 25, fails: true},
		"shed although critical":       {trial: pause, priority: "critical", reason: "shed", from: 9, to: 20, fails: true},
		"limited after a pause":        {trial: pause, reason: "limited", from: 9, to: 20, fails: true},
		"short wait without a cause":   {trial: pause, reason: "queue_timeout", from: 16, to: 20, fails: true},
		"short wait after a timeout":   {trial: pause, reason: "queue_timeout", from: 16, to: 20, earlier: failedAfter("queue_timeout", queueWait)},
		"open breaker without a cause": {trial: timeouts, reason: "breaker_open", from: 10, to: 16, fails: true},
		"open breaker":                 {trial: timeouts, reason: "breaker_open", from: 10, to: 16, earlier: failedAfter("upstream_timeout", 0)},
		"breaker open for too long":    {trial: timeouts, reason: "breaker_open", from: 10, to: 20, earlier: failedAfter("upstream_timeout", 0), fails: true},
		"shed with the batch":          {trial: lowBatch, priority: "low", reason: "shed", from: 9, to: 12},
		"shed above the batch":         {trial: lowBatch, priority: "normal", reason: "shed", from: 9, to: 12, fails: true},
		"shed in spite of fairness":    {trial: fairBatch, priority: "low", reason: "shed", from: 9, to: 12, fails: true},
	} {
		record := &comparison{trial: &c.trial, answers: []result{c.earlier}}
		record.during = span{6 * time.Second, 12 * time.Second}
		f := &flow{page: &page{name: "home", priority: c.priority}}
		for at := time.Duration(0); at < record.end(); at += 100 * time.Millisecond {
			p := pair{planned: planned{flow: f, at: at}, protected: result{span: span{at, at}}}
			if c.from <= at.Seconds() && at.Seconds() < c.to {
				p.protected.reason = c.reason
			}
			record.pairs = append(record.pairs, p)
		}
		if violations := record.judge(); (len(violations) > 0) != c.fails {
			t.Errorf("%s: the violations are %q, want any: %v", name, violations, c.fails)
		}
	}
}

func failedAfter(reason string, wait time.Duration) result {
	return result{span: span{6 * time.Second, 6*time.Second + wait}, reason: reason}
}

// TestJudgeLastStatus shows which findings may outlast a nuisance.
func TestJudgeLastStatus(t *testing.T) {
	slow := statusFinding{Level: 1, Kind: "route_slow"}
	failing := statusFinding{Level: 2, Kind: routeFailing}
	for name, c := range map[string]struct {
		protected, plain statusFinding
		want             int
	}{
		"a problem of both gateways":       {failing, failing, 1},
		"a notice of both gateways":        {slow, slow, 0},
		"a notice of only the protected":   {protected: slow, want: 1},
		"a pool that is full for a moment": {protected: statusFinding{Level: 1, Kind: "pool_full"}},
	} {
		record := &comparison{trial: new(trial), lastStatus: []statusFinding{c.protected}, plainStatus: []statusFinding{c.plain}}
		if violations := record.judge(); len(violations) != c.want {
			t.Errorf("%s: the violations are %q, want %d", name, violations, c.want)
		}
	}
}
