package robustness

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
)

const (
	secondsOfEvents = 115
	betweenEvents   = 4 * time.Second
)

// siteEvent is something that happens to a site.
type siteEvent struct {
	name    string
	seconds int // usual length, with the pause after it
	run     func(*site)
}

var siteEvents = []siteEvent{
	{"deploy of the application", 18, deployApplication},
	{"deploy of weir", 25, deployWeir},
	{"scaling", 20, scaleSite},
	{"edit", 5, editLimits},
	{"mistaken edit", 55, editByMistake},
	{"peak", 12, sendPeak},
	{"flood", 12, sendFlood},
	{"hung path", 60, func(s *site) { s.hang("/checkout") }},
	{"hung pool", 60, hangPool},
	{"lost gateway", 20, loseGateway},
}

// TestRehearsal plays REHEARSALS days of a site, from SEED on.
func TestRehearsal(t *testing.T) {
	days, first := number(t, "REHEARSALS", 0), number(t, "SEED", 1)
	if days == 0 {
		need.Target(t, "rehearsal")
	}
	for seed := first; seed < first+days; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			awaitQuietDay(6 * time.Minute)
			s := newSite(t, seed)
			s.playDay(seed)
			s.verdict(seed)
		})
	}
}

func (s *site) playDay(seed uint64) {
	defer s.close()
	members := s.gateways[:siteSize]
	s.start(members...)
	for _, g := range members {
		eventually(s.t, g.name+" has joined", func() bool { return g.sees(members) && g.hasControlStore() })
	}
	s.sendEarlierClients()
	s.load.watchForStalls()
	s.startTraffic(seed)
	time.Sleep(15 * time.Second)
	for _, e := range s.drawEvents() {
		end := s.history.begin(event{kind: began, text: e.name})
		e.run(s)
		end()
		time.Sleep(betweenEvents)
	}
	time.Sleep(statusDelay)
}

// drawEvents fills the day. A site with Redis always has its pause.
func (s *site) drawEvents() (drawn []siteEvent) {
	left := secondsOfEvents
	for _, i := range s.random.Perm(len(siteEvents)) {
		if e := siteEvents[i]; e.seconds <= left {
			left -= e.seconds
			drawn = append(drawn, e)
		}
	}
	if s.redis != nil {
		drawn = slices.Insert(drawn, s.random.IntN(len(drawn)), siteEvent{name: "pause of Redis", run: pauseRedis})
	}
	return drawn
}

// deployApplication restarts one server after the other. Each finishes its requests first.
func deployApplication(s *site) {
	for i := range s.weir.api {
		var stopping sync.WaitGroup
		for _, each := range s.sides() {
			stopping.Go(func() { each.api[i].server.Shutdown(s.t.Context()) })
		}
		stopping.Wait()
		time.Sleep(2 * time.Second)
		for _, each := range s.sides() {
			each.api[i].start(s.t)
		}
		time.Sleep(2 * time.Second)
	}
}

func deployWeir(s *site) {
	for _, g := range s.gateways[:siteSize] {
		s.stop(g)
		s.start(g)
	}
}

func scaleSite(s *site) {
	s.start(s.gateways[siteSize:]...)
	time.Sleep(5 * time.Second)
	for _, g := range s.gateways[siteSize:] {
		s.stop(g)
	}
}

// editLimits changes both large tables, and lets nobody send more.
func editLimits(s *site) {
	defer s.history.begin(event{kind: apart})()
	s.replace("window: 1h", "window: 2h")
	s.replace("name: quota,", "name: monthly, former_names: [quota],")
	s.reload()
}

// wrongProxy makes all clients count as one, so none is charged for its own requests.
const wrongProxy = "trusted_proxies: [10.0.0.100]"

func editByMistake(s *site) {
	mistakes := []struct{ right, wrong, breaks string }{
		{"trusted_proxies: [127.0.0.1]", wrongProxy, "/"},
		{"{name: api, cache", "{name: api, allow: [10.0.0.0/8], cache", "/"},
		{"{name: api, cache", "{name: api, match: {path: /api/*}, cache", "/"},
		{strconv.Quote(s.weir.files.addr), strconv.Quote(freeAddr(s.t)), "/files/"},
	}
	mistake, good := mistakes[s.random.IntN(len(mistakes))], s.file
	defer s.history.begin(event{kind: mistaken, text: mistake.wrong, prefix: mistake.breaks})()
	s.replace(mistake.right, mistake.wrong)
	s.reload()
	time.Sleep(statusDelay + 8*time.Second)
	s.file = good
	s.reload()
}

// sendPeak brings several seconds of work within one, as a newsletter does.
func sendPeak(s *site) {
	for range 300 {
		s.newVisitor().request("/search", 1)
		time.Sleep(3 * time.Millisecond)
	}
	time.Sleep(6 * time.Second)
}

func sendFlood(s *site) {
	flooders := []*person{s.newAbuser(), s.newAbuser(), s.newAbuser(), s.newAbuser()}
	for i := range 400 {
		flooders[i%len(flooders)].request("/search", 4)
		time.Sleep(20 * time.Millisecond)
	}
}

// hangPool lets the pool of the files hang, while phones upload more photos than a gateway has memory for.
func hangPool(s *site) {
	s.load.clients.Go(func() {
		for i := 0; i < 600 && s.goesOn(12*time.Millisecond); i++ {
			s.newPhone().request("/files/upload", 3)
		}
	})
	s.hang("/files/")
}

func (s *site) hang(prefix string) {
	defer s.history.begin(event{kind: hung, text: prefix})()
	for _, each := range s.sides() {
		for _, server := range append(each.api[:], each.files) {
			server.hangsAt.Store(&prefix)
			defer server.hangsAt.Store(nil)
		}
	}
	time.Sleep(clientTimeout + statusDelay + 5*time.Second)
}

func loseGateway(s *site) {
	g := s.gateways[s.random.IntN(siteSize)]
	defer s.history.begin(event{kind: killed, gateway: g.name})()
	g.signal(s.t, syscall.SIGKILL)
	g.awaitExit(s.t)
	time.Sleep(10 * time.Second)
	s.start(g)
}

// pauseRedis has a pause as for a snapshot, and one as for a failover.
func pauseRedis(s *site) {
	s.redis.Pause(time.Second / 2)
	time.Sleep(time.Second)
	defer s.history.begin(event{kind: stalled, text: "Redis"})()
	s.redis.Pause(4 * time.Second)
	time.Sleep(2 * time.Second) // The gateways' probes find it.
}

// verdict judges the day. After a failure it keeps the files.
func (s *site) verdict(seed uint64) {
	t := s.t
	d := &day{history: s.history, weir: s.weir.views, nginx: s.nginx.views, readings: s.readings}
	t.Log(d.summary())
	if s.history.disturbed(span{0, forever}) && !t.Failed() {
		must(t, os.RemoveAll(s.dir))
		t.Skipf("no verdict: the machine stalled for over %v", longStall)
	}
	for _, v := range d.judge() {
		t.Error("wrong count:", v) // With these words, the runner does not try the test again.
	}
	if reason := d.whyWorthless(); reason != "" {
		t.Error("the record proves nothing:", reason)
	}
	if !t.Failed() {
		must(t, os.RemoveAll(s.dir))
		return
	}
	for name, lines := range map[string]string{"weir": linesOf(d.weir), "nginx": linesOf(d.nginx), "status": linesOf(d.readings)} {
		must(t, os.WriteFile(filepath.Join(s.dir, name), []byte(lines), 0o600))
	}
	t.Logf("Repeat it with: make rehearsal SEED=%d\nAll requests, logs and disks are in %s\n%s", seed, s.dir, s.history.story())
}

func linesOf[T fmt.Stringer](items []T) string {
	var b strings.Builder
	for _, item := range items {
		fmt.Fprintln(&b, item)
	}
	return b.String()
}
