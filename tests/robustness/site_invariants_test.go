package robustness

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	memoryLimitMiB   = 512
	failuresPerEvent = 4
	statusDelay      = 40 * time.Second
	declaredDead     = 8 * time.Second // after a kill, at the latest
	reportAge        = 5 * time.Second // of what a status has from the other gateways, at most
)

// day is the record of a rehearsal.
type day struct {
	*history
	weir, nginx []pageView
	readings    []reading
}

func (r reading) String() string {
	return fmt.Sprintf("%07.3fs at %s: %d MiB, %q", r.at.Seconds(), r.gateway, r.peakMiB, r.problems)
}

// judge returns the first violation of each kind, with the number of its invariant.
func (d *day) judge() (violations []string) {
	for i, invariant := range []func() []string{d.nothingForeign, d.memoryHolds, d.innocentsAreServed, d.limitsHold, d.statusIsTrue} {
		for _, v := range invariant() {
			violations = append(violations, fmt.Sprintf("%d: %s", i+1, v))
		}
	}
	return violations
}

func (d *day) nothingForeign() []string {
	if i := slices.IndexFunc(d.weir, func(v pageView) bool { return v.foreign != "" }); i >= 0 {
		return []string{"a client got another's response or session: " + d.weir[i].String()}
	}
	return nil
}

func (d *day) memoryHolds() []string {
	if i := slices.IndexFunc(d.readings, func(r reading) bool { return r.peakMiB > memoryLimitMiB }); i >= 0 {
		return []string{"too much memory: " + d.readings[i].String()}
	}
	return nil
}

// isExcused reports whether a failure is the effect of a mistaken edit, or one that the manual announces.
func (d *day) isExcused(v pageView) bool {
	isBrokenBy := func(mistake *event) bool { return strings.HasPrefix(v.path, mistake.prefix) }
	isCutBy := func(kill *event) bool { return v.status == 0 && v.from <= kill.from }

	// Once clients give up, weir's queue waits only 500 ms. Behind nginx, the last requests of a hang outlast it.
	wouldOutlast := func(hang *event) bool { return v.detail == "queue_timeout" && v.from > hang.to-clientTimeout }
	return slices.ContainsFunc(d.during(mistaken, v.span), isBrokenBy) ||
		slices.ContainsFunc(d.during(killed, v.span), isCutBy) ||
		slices.ContainsFunc(d.during(hung, v.span), wouldOutlast)
}

// failures returns the failed requests that began in s.
func (d *day) failures(views []pageView, s span) (failed []pageView) {
	for _, v := range views {
		if v.failed() && s.overlaps(span{v.from, v.from}) && !d.isExcused(v) {
			failed = append(failed, v)
		}
	}
	return failed
}

// innocentsAreServed also judges the day without its hang, in which nginx fails enough to excuse any other event.
func (d *day) innocentsAreServed() (violations []string) {
	all := span{0, forever}
	got, control := len(d.failures(d.weir, all)), len(d.failures(d.nginx, all))
	compare := func(when string) {
		if allowed := control + control/10 + failuresPerEvent*len(d.during(began, all)); got > allowed {
			violations = append(violations, fmt.Sprintf("%d requests failed %s, and %d behind nginx, so %d may", got, when, control, allowed))
		}
	}
	compare("in the day")
	for _, hang := range d.during(hung, all) {
		s := span{hang.from - betweenEvents, hang.to + betweenEvents}
		got -= len(d.failures(d.weir, s))
		control -= len(d.failures(d.nginx, s))
		compare("outside the hang")
	}
	return violations
}

// siteLimit is a policy, as its clients can observe it.
type siteLimit struct {
	prefix string
	most   int
	window time.Duration
	isRate bool
}

func (d *day) limitsHold() (violations []string) {
	admitted := slices.DeleteFunc(slices.Clone(d.weir), func(v pageView) bool {
		isFromApplication := v.detail == "" && (v.status == http.StatusOK || v.status == http.StatusNotFound)
		return !isFromApplication || slices.ContainsFunc(d.during(mistaken, v.span), func(e *event) bool { return e.text == wrongProxy })
	})
	slices.SortFunc(admitted, func(a, b pageView) int { return cmp.Compare(a.to, b.to) })
	for _, limit := range []siteLimit{{"/", clientLimit, time.Minute, true}, {"/login", loginLimit, forever, true}, {"/files/", siteQuota, forever, false}} {
		if v, found := d.firstExcess(admitted, limit); found {
			violations = append(violations, fmt.Sprintf("over the limit of %d for %s: %v", limit.most, limit.prefix, v))
		}
	}
	return violations
}

// firstExcess finds a request by whose end a client has begun and ended too many within one window.
func (d *day) firstExcess(admitted []pageView, limit siteLimit) (excess pageView, found bool) {
	byClient := map[string][]span{}
	for _, v := range admitted {
		if !strings.HasPrefix(v.path, limit.prefix) {
			continue
		}
		inWindow := slices.DeleteFunc(append(byClient[v.client], v.span), func(s span) bool { return v.to-s.from >= limit.window })
		if len(inWindow) > limit.most && len(inWindow) > d.bound(limit, inWindow) {
			return v, true
		}
		byClient[v.client] = inWindow
	}
	return excess, false
}

// bound returns how many of a key's requests docs/cluster.md allows.
func (d *day) bound(limit siteLimit, requests []span) int {
	most := limit.most
	if i := slices.IndexFunc(requests[:limit.most], d.mayCountSeparately); i >= 0 {
		most = i + siteSize*(limit.most-i) // Each gateway may grant what the key had left.
	}
	if limit.isRate && d.during(killed, span{requests[0].from, requests[len(requests)-1].to}) != nil {
		most += limit.most
	}
	if limit.prefix == "/login" {
		most += d.decidedLate(requests)
	}
	return most
}

// decidedLate returns how many of the requests weir's own count of late decisions can explain.
func (d *day) decidedLate(requests []span) (n int) {
	unexplained := slices.Clone(requests)
	for _, r := range d.readings {
		for range r.lateDecisions {
			if i := slices.IndexFunc(unexplained, span{r.since, r.at}.overlaps); i >= 0 {
				unexplained = slices.Delete(unexplained, i, i+1)
				n++
			}
		}
	}
	return n
}

// mayCountSeparately reports whether s meets an edit that only some gateways have, or a gateway that is lost but not declared dead.
func (d *day) mayCountSeparately(s span) bool {
	isUnheard := func(kill *event) bool {
		return s.overlaps(span{kill.from - 200*time.Millisecond, kill.from + declaredDead})
	}
	return d.during(apart, s) != nil || slices.ContainsFunc(d.during(killed, span{0, forever}), isUnheard)
}

// failingShare returns the share of the innocent clients with a response in s that had a failure then.
func (d *day) failingShare(s span) float64 {
	all, failing := map[string]bool{}, map[string]bool{}
	for _, v := range d.weir {
		if v.isInnocent && s.overlaps(span{v.to, v.to}) {
			all[v.client] = true
			if v.failed() {
				failing[v.client] = true
			}
		}
	}
	return float64(len(failing)) / float64(max(1, len(all)))
}

// haveBeenFailing reports whether over a tenth of the clients failed in each part of s, and had begun to before it.
func (d *day) haveBeenFailing(s span) bool {
	const part = 10 * time.Second
	for end := s.from; end <= s.to; end += part {
		if d.failingShare(span{end - part, end}) <= 0.1 {
			return false
		}
	}
	return true
}

// isAllWell reports whether nobody has failed in s, and all processes are up at its end.
func (d *day) isAllWell(s span) bool {
	hasFailed := func(v pageView) bool { return v.failed() && v.overlaps(s) }
	now := span{s.to - reportAge, s.to}
	return d.during(killed, now) == nil && d.during(stalled, now) == nil && !slices.ContainsFunc(d.weir, hasFailed)
}

func (d *day) statusIsTrue() (violations []string) {
	isSilent := func(r reading) bool {
		return r.problems == nil && d.haveBeenFailing(span{r.at - statusDelay, r.at}) && d.isFailingNow(r.at)
	}
	if i := slices.IndexFunc(d.readings, isSilent); i >= 0 {
		violations = append(violations, "no problem while clients fail: "+d.readings[i].String())
	}
	isNeedless := func(r reading) bool { return r.problems != nil && d.isAllWell(span{r.at - statusDelay, r.at}) }
	if i := slices.IndexFunc(d.readings, isNeedless); i >= 0 {
		violations = append(violations, "a problem while all is well: "+d.readings[i].String())
	}
	return violations
}

// isFailingNow is false in the seconds after a recovery, which are still in the last part of haveBeenFailing.
func (d *day) isFailingNow(at time.Duration) bool {
	return d.failingShare(span{at, at + time.Second}) > 0
}

// whyWorthless names a defect of the set-up with which the invariants would hold for any gateway, or returns "".
func (d *day) whyWorthless() string {
	firstEvent := d.during(began, span{0, forever})[0]
	if len(d.failures(d.nginx, span{0, firstEvent.from - betweenEvents})) > 0 {
		return "nginx fails before the first event"
	}
	var last time.Duration
	for _, r := range append(slices.Clone(d.readings), reading{at: d.now()}) {
		if r.at > firstEvent.from && r.at-last > statusDelay/2 {
			return fmt.Sprintf("no status was read from %v to %v", last, r.at)
		}
		last = r.at
	}
	return ""
}

// summary compares the failures in each event.
func (d *day) summary() string {
	peak := 0
	for _, r := range d.readings {
		peak = max(peak, r.peakMiB)
	}
	compare := func(name string, s span) string {
		failed, reasons := d.failures(d.weir, s), map[string]int{}
		for _, v := range failed {
			reasons[fmt.Sprint(v.status, " ", strings.TrimSpace(v.detail[strings.LastIndex(v.detail, ":")+1:]))]++
		}
		return fmt.Sprintf("\n%s: %d/%d %s", name, len(failed), len(d.failures(d.nginx, s)), strings.Trim(fmt.Sprint(reasons)[len("map"):], "[]"))
	}
	all := span{0, forever}
	text := fmt.Sprintf("%d requests, %d MiB; failures behind weir/nginx:", len(d.weir), peak) + compare("the day", all)
	for _, e := range d.during(began, all) {
		text += compare(e.text, span{e.from, e.to + betweenEvents})
	}
	return text
}

// TestJudgeDay breaks each invariant, and claims each exception.
func TestJudgeDay(t *testing.T) {
	views := func(n int, v pageView) (list []pageView) { // one a second
		for i := range n {
			at := time.Duration(i) * time.Second
			v.span = span{at, at}
			list = append(list, v)
		}
		return list
	}
	failures, logins := views(100, pageView{isInnocent: true, status: 503}), views(6, pageView{path: "/login", status: 200})
	silent, alarmed := []reading{{at: time.Minute}}, []reading{{at: time.Minute, problems: []string{"x"}}}
	late, lateAfterwards := []reading{{at: 9 * time.Second, lateDecisions: 1}}, []reading{{since: 9 * time.Second, at: time.Minute, lateDecisions: 1}}
	for name, c := range map[string]struct {
		day  day
		kind eventKind
		want string
	}{
		"a foreign cookie":      {day{weir: []pageView{{foreign: "x"}}}, noted, "1"},
		"memory":                {day{readings: []reading{{peakMiB: 513}}}, noted, "2"},
		"more failures":         {day{weir: failures, nginx: failures[:87]}, began, "3"},
		"a few more failures":   {day{weir: failures, nginx: failures[:88], readings: alarmed}, began, ""},
		"a sixth login":         {day{weir: logins}, stopped, "4"},
		"a late login":          {day{weir: logins, readings: late}, stopped, ""},
		"two logins, one late":  {day{weir: views(7, logins[0]), readings: late}, stopped, "4"},
		"late only afterwards":  {day{weir: logins, readings: lateAfterwards}, stopped, "4"},
		"logins after a kill":   {day{weir: logins}, killed, ""},
		"logins without end":    {day{weir: views(21, logins[0])}, killed, "4"},
		"failures after a hang": {day{weir: failures, nginx: slices.Repeat(failures[:1], 200)}, hung, "3"},
		"a silent mistake":      {day{weir: failures[:90], readings: silent}, mistaken, "5"},
		"a lasting problem":     {day{weir: failures[:4], readings: alarmed}, began, "5"},
		"a lost gateway":        {day{readings: alarmed}, killed, ""},
	} {
		c.day.history = &history{events: []*event{{kind: c.kind, span: span{0, 90 * time.Second}}}}
		got := ""
		for _, v := range c.day.judge() {
			got += v[:1]
		}
		if got != c.want {
			t.Errorf("%s: the broken invariants are %q, want %q", name, got, c.want)
		}
	}
}
