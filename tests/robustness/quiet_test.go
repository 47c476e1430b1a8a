package robustness

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	watchEvery = 300 * time.Millisecond
	// alertAfter is alerts.after. It is short, so that a condition which lasts through a step of an operation fires its alert.
	alertAfter = time.Second
	// alertTime is enough for the gateways to find a gap, and to fire its alert.
	alertTime = 4 * time.Second
	// censusTime is how far back a gateway looks to find that a route refuses most of its requests.
	censusTime = 15 * time.Second

	routeFailing = "route_failing"
)

// TestOrderlyOperations takes a fleet with Raft and usage files through everything that must raise no problem and no alert.
func TestOrderlyOperations(t *testing.T) {
	prepare(t)
	t.Parallel()
	seed := number(t, "SEED", 1)
	f := newFleet(t, seed, file)
	f.voters = []string{"g1", "g2", "g3"}
	f.startApart = time.Second
	f.watched = true
	f.start(f.create(), f.create(), f.create())
	f.startApart = 0
	f.load.start(seed, 900)
	for _, o := range []operation{
		{name: "rolling restart", run: rollingRestart},
		{name: "scale to 5 and back", run: scaleAndBack},
		{name: "restart of all", run: restartAll},
		{name: "reboot", run: reboot},
	} {
		f.do(o)
		for _, g := range f.members {
			must(t, f.readAlarms(g))
		}
	}
	f.load.stop()
	f.auditInvoices()
	f.do(operation{name: "kill", run: killAndAwaitAlarms})
}

// killAndAwaitAlarms shows that the watchers would have noticed a problem and an alert.
func killAndAwaitAlarms(f *fleet) {
	f.kill(f.members[0])
	for _, prefix := range []string{"problem: ", "alert: "} {
		eventually(f.t, "a watcher records the kill's "+prefix, func() bool {
			f.history.mu.Lock()
			defer f.history.mu.Unlock()
			return slices.ContainsFunc(f.history.alarms, func(a alarm) bool { return strings.HasPrefix(a.subject, prefix) })
		})
	}
}

func scaleAndBack(f *fleet) {
	extra := []*gateway{f.create(), f.create()}
	f.start(extra...)
	time.Sleep(time.Second / 2)
	f.stop(extra...)
	for _, g := range extra {
		f.forget(g)
	}
}

// reboot keeps a gateway down for long enough that an alert could fire.
func reboot(f *fleet) {
	members := f.shuffled()
	f.restartWith(members[0], func() {
		time.Sleep(alertTime)
		f.bill(false, members[1:]...)
	})
}

// alarm is a problem in a gateway's status, or an alert that it lists.
type alarm struct {
	at      time.Duration
	gateway string
	subject string
	detail  string

	kind string
	name string // of the route, if the kind is routeFailing
}

// watch records the alarms of g's process until it ends. Readings fail while a gateway starts or stops, so fleet.start
// requires a first one.
func (f *fleet) watch(g *gateway) {
	exited := g.exited
	f.watching.Go(func() {
		for {
			select {
			case <-exited:
				return
			case <-time.After(watchEvery):
				_ = f.readAlarms(g)
			}
		}
	})
}

// problems returns those in g's status.
func (g *gateway) problems() ([]alarm, error) {
	var found []alarm
	var status struct {
		Problems []struct {
			Level           int
			Kind, Text, Why string
			Title           [3]string
			Routine         bool
		}
	}
	err := g.api("GET", "/api/v1/status", nil, &status)
	for _, p := range status.Problems {
		if p.Level == 2 && !p.Routine {
			found = append(found, alarm{gateway: g.name, subject: "problem: " + p.Text, detail: p.Why, kind: p.Kind, name: p.Title[0]})
		}
	}
	return found, err
}

// readAlarms records the alarms that g has now.
func (f *fleet) readAlarms(g *gateway) error {
	found, statusErr := g.problems()
	var view struct {
		Alerts []struct {
			Kind, Summary string
			Labels        struct{ Route string }
		}
	}
	alertsErr := g.api("GET", "/api/v1/alerts", nil, &view)
	for _, a := range view.Alerts {
		found = append(found, alarm{gateway: g.name, subject: "alert: " + a.Kind, detail: a.Summary, kind: a.Kind, name: a.Labels.Route})
	}
	f.history.addAlarms(found)
	return errors.Join(statusErr, alertsErr)
}

func (h *history) addAlarms(alarms []alarm) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, a := range alarms {
		a.at = h.now()
		h.alarms = append(h.alarms, a)
	}
}

// isAccident reports whether an event may call for an operator. Its traces stay until the end of the run.
func isAccident(e *event) bool {
	return e.kind == killed || e.kind == stalled || e.kind == mayLack || e.kind == apart && e.gateway != ""
}

// isAboutSpentLimit reports whether a names a route that has refused most of its recent requests. The load spends the limits on
// purpose, and weir rightly reports that if it lasts. Other invariants judge the refusals themselves.
func (h *history) isAboutSpentLimit(a alarm) bool {
	outcomes := map[outcome]int{}
	for _, calls := range h.calls {
		for _, c := range calls {
			if c.policy == a.name && c.overlaps(span{a.at - censusTime, a.at}) {
				outcomes[c.outcome]++
			}
		}
	}
	return a.kind == routeFailing && outcomes[refused] > outcomes[granted]
}

// judgeAlarms returns the first alarm about each subject that came before any accident, unless a spent limit explains it.
func judgeAlarms(h *history) (violations []string) {
	quietUntil := forever
	if i := slices.IndexFunc(h.events, isAccident); i >= 0 {
		quietUntil = h.events[i].from
	}
	seen := map[string]bool{}
	for _, a := range h.alarms {
		if a.at < quietUntil && !seen[a.subject] && !h.isAboutSpentLimit(a) {
			seen[a.subject] = true
			violations = append(violations, fmt.Sprintf("%07.3fs at %s, %s: %s", a.at.Seconds(), a.gateway, a.subject, a.detail))
		}
	}
	return violations
}

// TestJudgeAlarms shows which events excuse an alarm: only earlier accidents.
func TestJudgeAlarms(t *testing.T) {
	before := span{time.Second, time.Second}
	for name, c := range map[string]struct {
		event event
		want  int
	}{
		"after a clean stop": {event{kind: stopped, gateway: "a", span: before}, 2},
		"after an edit":      {event{kind: apart, policy: "quota", span: before}, 2},
		"after a kill":       {event{kind: killed, gateway: "a", span: before}, 0},
		"after a long pause": {event{kind: apart, gateway: "a", span: before}, 0},
		"before a kill":      {event{kind: killed, gateway: "a", span: span{time.Hour, time.Hour}}, 2},
	} {
		h := newHistory()
		h.events = []*event{&c.event}
		for _, subject := range []string{"problem: x", "alert: y", "problem: x"} {
			h.alarms = append(h.alarms, alarm{at: time.Minute, subject: subject})
		}
		if violations := judgeAlarms(h); len(violations) != c.want {
			t.Errorf("%s: violations are %q", name, violations)
		}
	}
}

// TestJudgeAlarmsOfSpentLimits shows that refusals excuse only the alarm that describes them.
func TestJudgeAlarmsOfSpentLimits(t *testing.T) {
	spent := []outcome{granted, refused, refused}
	for name, c := range map[string]struct {
		alarm    alarm
		outcomes []outcome // of the requests to route a, at 30 s
		want     int
	}{
		"mostly refused": {alarm{at: 40 * time.Second, kind: routeFailing, name: "a"}, spent, 0},
		"half served":    {alarm{at: 40 * time.Second, kind: routeFailing, name: "a"}, []outcome{granted, refused}, 1},
		"unanswered":     {alarm{at: 40 * time.Second, kind: routeFailing, name: "a"}, []outcome{unknown, unknown}, 1},
		"another route":  {alarm{at: 40 * time.Second, kind: routeFailing, name: "b"}, spent, 1},
		"another kind":   {alarm{at: 40 * time.Second, kind: "pool_down", name: "a"}, spent, 1},
		"refused later":  {alarm{at: 20 * time.Second, kind: routeFailing, name: "a"}, spent, 1},
		"refused before": {alarm{at: 50 * time.Second, kind: routeFailing, name: "a"}, spent, 1},
	} {
		h := newHistory()
		h.alarms = []alarm{c.alarm}
		for _, o := range c.outcomes {
			h.add(call{span: span{30 * time.Second, 30 * time.Second}, counter: counter{policy: "a"}, outcome: o})
		}
		if violations := judgeAlarms(h); len(violations) != c.want {
			t.Errorf("%s: violations are %q", name, violations)
		}
	}
}
