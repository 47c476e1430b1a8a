package robustness

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	visitorsAtOnce = 100
	pagesPerVisit  = 25 // fewer than any limit but the login's
	clientTimeout  = 10 * time.Second
)

// pageMix has each request of a visitor as often as it occurs.
var pageMix = strings.Fields(`/static/site.css /static/site.css /static/site.css /static/app.js /static/app.js /account /account /account
	/search /search /checkout /checkout /events /files/list /files/upload`)

// postedBytes is the size of each POST's body.
var postedBytes = map[string]int{"/login": 30, "/checkout": 2000, "/files/upload": len(photo)}

var photo [300_000]byte

// side is a proxy with its own copy of the application, and what its clients got.
type side struct {
	http1, http2 string
	api          [2]*appServer
	files        *appServer

	mu    sync.Mutex
	views []pageView
}

// pageView is a request, as its client saw it.
type pageView struct {
	span
	client, path string
	isInnocent   bool   // whether the client stays within its limits
	status       int    // 0 without a whole response
	detail       string // error, or weir's reason
	foreign      string // part of the response that was meant for another request
}

func (v pageView) failed() bool { return v.isInnocent && v.status != http.StatusOK }

func (v pageView) String() string {
	return fmt.Sprintf("%v %s %s: %d %s %s", v.span, v.client, v.path, v.status, v.detail, v.foreign)
}

// person is one address, which sends each request to both sides.
type person struct {
	site       *site
	address    string
	isInnocent bool
	transport  *http.Transport
}

// newVisitor returns a client that stays within its limits. Every other one uses HTTP/2.
func (s *site) newVisitor() *person {
	n := s.people.Add(1)
	transport := &http.Transport{Protocols: new(http.Protocols), IdleConnTimeout: 10 * time.Second}
	transport.Protocols.SetHTTP1(n%2 == 0)
	transport.Protocols.SetUnencryptedHTTP2(n%2 == 1)
	return &person{site: s, address: fmt.Sprintf("198.18.%d.%d", n>>8, n&255), isInnocent: true, transport: transport}
}

// newAbuser returns a client that opens a connection for each request, so it reaches all gateways.
func (s *site) newAbuser() *person {
	p := s.newVisitor()
	p.isInnocent = false
	p.transport.DisableKeepAlives = true
	return p
}

// newPhone returns an HTTP/2 client of the first gateway. Filling the memory of all three would overload a small machine.
func (s *site) newPhone() *person {
	p := s.newVisitor()
	p.isInnocent = false // Its failures behind nginx would excuse those of weir's visitors.
	p.transport.Protocols.SetHTTP1(false)
	p.transport.Protocols.SetUnencryptedHTTP2(true)
	p.transport.MaxConnsPerHost = 1
	p.transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == s.weir.http2 {
			address = s.gateways[0].web
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	return p
}

// request doesn't wait for the responses, so that a slow side gets the same schedule as a fast one.
func (p *person) request(path string, times int) {
	for range times {
		for _, to := range p.site.sides() {
			p.site.load.clients.Go(func() { p.fetch(to, path) })
		}
	}
}

var sessionCookie = regexp.MustCompile(`session=([\d.]+)`)

func (p *person) fetch(to *side, path string) {
	v := pageView{client: p.address, path: path, isInnocent: p.isInnocent}
	v.from = p.site.history.now()
	resp, body, err := p.roundTrip(to, path) //nolint:bodyclose // roundTrip closes it
	v.to = p.site.history.now()
	if err != nil {
		v.detail = err.Error()
	} else {
		v.status = resp.StatusCode
		v.detail = resp.Header.Get("Weir-Reason")
		if v.status == http.StatusOK && !bytes.Contains(body, []byte(path)) {
			v.foreign = fmt.Sprintf("%.40q", body)
		}
		for _, m := range sessionCookie.FindAllStringSubmatch(fmt.Sprint(resp.Header["Set-Cookie"], string(body)), -1) {
			if m[1] != p.address {
				v.foreign = m[0]
			}
		}
	}
	to.mu.Lock()
	defer to.mu.Unlock()
	to.views = append(to.views, v)
}

func (p *person) roundTrip(to *side, path string) (*http.Response, []byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	method, host := "GET", to.http2
	if postedBytes[path] > 0 {
		method = "POST"
	}
	if p.transport.Protocols.HTTP1() {
		host = to.http1
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+host+path, bytes.NewReader(photo[:postedBytes[path]]))
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("X-Forwarded-For", p.address)
	req.Header.Set("Cookie", "session="+p.address)
	resp, err := p.transport.RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp, body, err
}

// goesOn waits, and reports whether the day is still going on.
func (s *site) goesOn(wait time.Duration) bool {
	select {
	case <-s.load.done:
		return false
	case <-time.After(wait):
		return true
	}
}

func (s *site) every(period time.Duration, do func()) {
	s.load.clients.Go(func() {
		for s.goesOn(period) {
			do()
		}
	})
}

// startTraffic starts the clients of an ordinary day.
func (s *site) startTraffic(seed uint64) {
	for i := range uint64(visitorsAtOnce) {
		s.load.clients.Go(func() { s.sendVisitors(rand.New(rand.NewPCG(seed, 1+i))) })
	}
	batchJob := s.newVisitor()
	s.every(35*time.Second, func() { batchJob.request("/search", 50) })

	scanner := s.newAbuser()
	s.every(time.Second/5, func() { scanner.request(fmt.Sprintf("/%x/.env", s.history.now().Milliseconds()), 1) })
	s.every(time.Second/2, func() { s.load.clients.Go(s.sendGuesser) })

	freeloader := s.newAbuser()
	freeloader.request("/files/list", siteQuota)
	s.every(time.Second/5, func() { freeloader.request("/files/list", 1) })
}

// sendGuesser uses up its logins, and tries again after its key has been idle.
func (s *site) sendGuesser() {
	guesser := s.newAbuser()
	guesser.request("/login", 2*loginLimit)
	if s.goesOn(30 * time.Second) {
		guesser.request("/login", 1)
	}
}

// sendVisitors sends one visitor after another, until the day ends.
func (s *site) sendVisitors(random *rand.Rand) {
	var visitor *person
	for left := 0; s.goesOn(time.Duration(random.IntN(4000)) * time.Millisecond); left-- {
		path := pageMix[random.IntN(len(pageMix))]
		if left == 0 {
			visitor, path = s.newVisitor(), "/login"
			left = pagesPerVisit - random.IntN(pagesPerVisit/2)
		}
		visitor.request(path, 1)
	}
}

// sendEarlierClients has quietKeys addresses log in once. Checks are much faster than requests.
func (s *site) sendEarlierClients() {
	const batch = 1000
	policies := []string{"logins"}
	if s.redis == nil {
		policies = append(policies, "quota")
	}
	login := func(i int) map[string]any {
		metadata := map[string]string{"ip": fmt.Sprintf("100.%d.%d.%d", 64+i>>16, i>>8&255, i&255)}
		return map[string]any{"key": "earlier", "metadata": metadata, "policies": policies}
	}
	for first := 0; first < quietKeys; first += batch {
		var checks []map[string]any
		for i := range batch {
			checks = append(checks, login(first+i))
		}
		must(s.t, s.gateways[first/batch%siteSize].api("POST", "/api/v1/check", map[string]any{"checks": checks}, nil))
	}
	var last struct{ Remaining int }
	must(s.t, s.gateways[0].api("POST", "/api/v1/check", login(0), &last))
	if last.Remaining != loginLimit-2 {
		s.t.Fatalf("an earlier client has %d logins left after its second, want %d", last.Remaining, loginLimit-2)
	}
}
