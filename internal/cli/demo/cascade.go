package demo

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

const cascadeConfig = `
pools:
  - {name: shop, endpoints: [{address: "%s"}], connections: {max: 200, on_disconnect: finish}}
  - {name: stock, endpoints: [{address: "%s"}], connections: {max: 4}}
routes:
  - {name: stock, match: {path: /stock, listeners: [inner]}, pool: stock}
  - {name: checkout, match: {path: /checkout}, pool: shop, priority: critical}
  - {name: pages, pool: shop}
backpressure: {signals: {cpu: off, memory: off}}%s`

// The stock service answers 80 calls a second, which is enough for a third as many pages.
const (
	stockDelay   = 50 * time.Millisecond
	callsPerPage = 3
	pageCapacity = 80.0 / callsPerPage
)

func cascade(s *stage) {
	s.hasInnerListener = true
	s.say("Each page of a shop makes three calls to a stock service, through weir. That service can handle 27 pages per second.\n" +
		"Clients ask for 54, and give up after 2 s. A few of them are trying to pay.")
	share, _ := floodShop(s, "")
	s.say("The stock service is busy all the time, but with pages whose clients have left.")
	s.checkRange("percentage of its capacity that reached clients", share, 0, 30)

	s.say("The same flood meets a gateway with one more setting. The services don't change.")
	share, checkouts := floodShop(s, "\nservice_calls: {listeners: [inner]}")
	s.say("Calls now inherit their page's priority, and wait only briefly. A page that has begun gets finished.")
	s.checkRange("percentage of the capacity that reached clients", share, 60, 115)
	s.checkServed("checkouts", checkouts)
}

// floodShop starts a gateway with a further setting, and overloads the stock service through it. It returns the percentage of
// that service's capacity that has reached clients, and what became of the checkouts.
func floodShop(s *stage, setting string) (share float64, checkouts counts) {
	front := &shop{ctx: s.ctx, client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 200}}}
	g := s.start(cascadeConfig, s.listen(front), s.serve(stockDelay).address, setting)
	front.stockURL.Store(new(g.innerURL + "stock"))
	s.plot(54, nil)

	const seconds = 5
	pages := load{URLs: urls("", g), Rate: 52, Timeout: 2 * time.Second}
	s.send(seconds, pages)
	paying := s.begin(load{URLs: urls("checkout", g), Rate: 2, Timeout: pages.Timeout, Duration: seconds * time.Second})
	served := s.send(seconds, pages).Admitted
	checkouts = paying().Counts
	return 100 * float64(served+checkouts.Admitted) / (pageCapacity * seconds), checkouts
}

// shop is a service that calls another. Like OpenTelemetry, it passes the baggage header on. It doesn't notice a client that leaves.
type shop struct {
	ctx      context.Context
	client   *http.Client
	stockURL atomic.Pointer[string]
}

func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for range callsPerPage {
		if !s.askStock(r.Header["Baggage"]) {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
	}
}

func (s *shop) askStock(baggage []string) (ok bool) {
	call, err := http.NewRequestWithContext(s.ctx, http.MethodGet, *s.stockURL.Load(), nil)
	if err != nil {
		return false
	}
	call.Header["Baggage"] = baggage
	response, err := s.client.Do(call)
	if err != nil {
		return false
	}
	defer func() { _ = response.Body.Close() }()
	_, err = io.Copy(io.Discard, response.Body)
	return err == nil && response.StatusCode == http.StatusOK
}
