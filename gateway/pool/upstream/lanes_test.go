package upstream

import (
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/mono"
)

// site is a server that counts its connections, and an endpoint for it.
type site struct {
	t        *testing.T
	endpoint *Endpoint
	now      mono.Time // of the ticks
	hanging  []*Conn

	accepted atomic.Int32
	conns    sync.Map    // the server's connections, by the client's address
	refuses  atomic.Bool // new connections are closed at once
	mu       sync.Mutex
	used     map[string]bool // addresses of the connections that requests have used
}

func newSite(t *testing.T, protocol string, cores, maxConns int) *site {
	before := runtime.GOMAXPROCS(cores)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
	s := &site{t: t, now: mono.Now(), used: map[string]bool{}}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Hang") != "":
			<-r.Context().Done()
		case r.Header.Get("Break") != "":
			c, _ := s.conns.Load(r.RemoteAddr)
			c.(net.Conn).Close()
			return
		case r.Header.Get("Go-Away") != "":
			w.Header().Set("Connection", "close")
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.used[r.RemoteAddr] = s.used[r.RemoteAddr] || r.Header.Get("Hang") == ""
	}))
	server.Config.ConnState = func(c net.Conn, state http.ConnState) {
		if state != http.StateNew {
			return
		}
		s.accepted.Add(1)
		s.conns.Store(c.RemoteAddr().String(), c)
		if s.refuses.Load() {
			c.Close()
		}
	}
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	s.endpoint = endpoint(t, protocol, false, server.Listener.Addr().String())
	s.setMax(maxConns)
	s.tick()
	return s
}

func (s *site) setMax(conns int) {
	d := *s.endpoint.o.Dial.Load()
	d.maxConns, d.idle = conns, conns
	s.endpoint.o.Dial.Store(&d)
}

// send sends requests one after another, and returns how many connections they have used.
func (s *site) send(requests int, fields ...string) (used int) {
	s.mu.Lock()
	clear(s.used)
	s.mu.Unlock()
	for range requests {
		c := get(s.t, s.endpoint)
		must(s.t, c.Send(post(0, fields...), nil, nil, true))
		finish(s.t, c, nil)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, isUsed := range s.used {
		if isUsed {
			used++
		}
	}
	return used
}

// hang opens streams that last until the test ends.
func (s *site) hang(streams int) {
	for range streams {
		c := get(s.t, s.endpoint)
		must(s.t, c.Send(post(0, "Hang", "1"), nil, nil, true))
		s.hanging = append(s.hanging, c)
	}
	s.t.Cleanup(s.endHanging)
}

func (s *site) endHanging() {
	for _, c := range s.hanging {
		c.Release(false)
	}
	s.hanging = nil
}

// tick ends a second, and waits for the dials that follow.
func (s *site) tick() {
	e := s.endpoint
	s.now = s.now.Add(time.Second)
	e.Expire(s.now)
	for {
		e.mu.Lock()
		dial := e.dialing
		e.mu.Unlock()
		if dial == nil {
			return
		}
		<-dial.done
	}
}

func TestLinksFollowTheLoad(t *testing.T) {
	for name, c := range map[string]struct{ cores, maxConns, streams, requests, want int }{
		"busy":            {cores: 8, maxConns: 1024, streams: 10, requests: 600, want: 4},
		"two cores":       {cores: 2, maxConns: 1024, streams: 10, requests: 600, want: 1},
		"few requests":    {cores: 8, maxConns: 1024, streams: 10, requests: 100, want: 1},
		"few streams":     {cores: 8, maxConns: 1024, streams: 2, requests: 600, want: 2},
		"connections.max": {cores: 8, maxConns: 3, streams: 10, requests: 600, want: 3},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "h2c", c.cores, c.maxConns)
			s.hang(c.streams)
			s.send(c.requests)
			s.tick()
			if used, accepted := s.send(100), int(s.accepted.Load()); used != c.want || accepted != c.want {
				t.Errorf("the endpoint has %d connections and uses %d, want %d", accepted, used, c.want)
			}
			s.tick()
			if used := s.send(100); used != 1 {
				t.Errorf("once quiet, the endpoint uses %d connections, want 1", used)
			}
		})
	}
}

func busySite(t *testing.T) *site {
	s := newSite(t, "h2c", 8, 1024)
	s.hang(4)
	s.send(600)
	return s
}

func TestRefusedFurtherLinkFailsNoRequest(t *testing.T) {
	s := busySite(t)
	s.refuses.Store(true)
	for range 3 {
		s.tick()
		s.send(600)
	}
	if got := s.accepted.Load(); got != 2 {
		t.Errorf("the server got %d connections, want 2, and then a pause", got)
	}
}

func TestEndpointThatLimitsConnectionsGetsTheSparesBack(t *testing.T) {
	s := newSite(t, "h2c", 16, 1024)
	s.hang(3)
	s.send(600)
	s.tick()
	if used := s.send(600); used != 3 {
		t.Fatalf("the endpoint uses %d connections, want 3", used)
	}
	s.refuses.Store(true)
	s.hang(5)
	s.tick()
	if used := s.send(600); used != 1 {
		t.Errorf("after a refusal, the endpoint uses %d connections, want 1", used)
	}
}

func TestLinkIsReplacedAfterGoAway(t *testing.T) {
	s := busySite(t)
	s.tick()
	s.send(400)
	links := *s.endpoint.links.Load()
	s.send(1, "Go-Away", "1")
	for links[0].Usable() && links[1].Usable() && links[2].Usable() && links[3].Usable() {
		runtime.Gosched()
	}
	s.send(600)
	s.tick()
	if used, accepted := s.send(100), s.accepted.Load(); used != 4 || accepted != 5 {
		t.Errorf("the endpoint has had %d connections and uses %d, want 5 and 4", accepted, used)
	}
}

func TestLowerMaxRetiresLinks(t *testing.T) {
	s := busySite(t)
	s.tick()
	s.send(600)
	s.endHanging()
	s.setMax(2)
	s.tick()
	if used := s.send(100); used != 2 {
		t.Errorf("the endpoint uses %d connections, want 2", used)
	}
}

func TestOneClientKeepsToOneConnection(t *testing.T) {
	const clients = 5
	s := newSite(t, "http1", 32, clients)
	for range 3 {
		var all sync.WaitGroup
		for range clients {
			all.Go(func() { s.send(200) })
		}
		all.Wait()
		s.tick()
	}
	if accepted := int(s.accepted.Load()); accepted > clients || s.endpoint.Idle() != accepted {
		t.Errorf("the endpoint keeps %d of %d connections, want all, and at most %d", s.endpoint.Idle(), accepted, clients)
	}
	if used := s.send(100); used != 1 {
		t.Errorf("right after a peak, one client uses %d connections, want 1", used)
	}
}

// BenchmarkLockHeld measures both of a request's visits to the idle connections.
func BenchmarkLockHeld(b *testing.B) {
	idle := idleConns{dial: new(atomic.Pointer[Dial]), conns: []*Conn{{}}}
	idle.dial.Store(&Dial{idle: 1})
	for b.Loop() {
		idle.put(idle.pop())
	}
}

func TestSpareLinkOfOldSettingsStartsNoOther(t *testing.T) {
	s := busySite(t)
	e := s.endpoint
	old := e.o.Dial.Load()
	s.tick()
	reloaded := *old
	reloaded.identity = "other"
	e.o.Dial.Store(&reloaded)

	e.mu.Lock()
	e.pruneLocked(&reloaded, s.now)
	dial := e.beginDialLocked(old) // It began just before the reload.
	e.mu.Unlock()
	c, err := e.finishDial(t.Context(), old, dial)
	must(t, err)
	c.Release(false)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.dialing != nil || len(*e.links.Load()) > 0 {
		t.Errorf("got the dial %+v and %d links, want neither", e.dialing, len(*e.links.Load()))
	}
}

func TestSpareLinkThatEndsAtOnceCausesAPause(t *testing.T) {
	s := busySite(t)
	s.tick()
	(*s.endpoint.links.Load())[3].Retire()
	s.send(600)
	s.tick()
	if got := s.accepted.Load(); got != 4 {
		t.Errorf("the server got %d connections, want 4, and then a pause", got)
	}
}

func TestBrokenLinkRetiresTheOthers(t *testing.T) {
	s := busySite(t)
	s.tick()
	old := *s.endpoint.links.Load()
	if !old[1].Reserve() {
		t.Fatal("the second link takes no stream")
	}
	c := newStream(s.endpoint.o.Dial.Load(), old[1], false)
	must(t, c.Send(post(0, "Break", "1"), nil, nil, true))
	for old[1].Usable() {
		runtime.Gosched()
	}
	c.Release(false)

	s.send(1)
	for i, l := range old {
		if l.Usable() {
			t.Errorf("link %d still takes streams", i)
		}
	}
	if _, running := old[0].Streams(); running != len(s.hanging) {
		t.Errorf("%d streams of a retired link go on, want %d", running, len(s.hanging))
	}
	if newest := (*s.endpoint.links.Load())[0]; newest.inDoubt.Load() {
		t.Error("the new link is in doubt too")
	}
}

func TestGoAwayRetiresNoOtherLink(t *testing.T) {
	s := busySite(t)
	s.tick()
	old := *s.endpoint.links.Load()
	if !old[1].Reserve() {
		t.Fatal("the second link takes no stream")
	}
	c := newStream(s.endpoint.o.Dial.Load(), old[1], false)
	must(t, c.Send(post(0, "Go-Away", "1"), nil, nil, true))
	for old[1].Usable() {
		runtime.Gosched()
	}
	c.Release(false)

	s.send(1)
	if old[0].inDoubt.Load() || !old[0].Usable() {
		t.Error("a GOAWAY on one link has retired another")
	}
}
