package overload

import (
	"cmp"
	"io"
	"math"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/tests/harness"
)

// database is an upstream that slows down when it is crowded. It runs all requests at once. With more requests than
// workers, they share the workers' time, and work costs more: a quarter more with twice as many, and half more with
// three times as many. It also works for clients that have left.
//
// A request's X-Work field gives its mean work. The work is spread evenly over ±20 % of that.
type database struct {
	*harness.Server
	workers int

	mu       sync.Mutex
	timer    *time.Timer   // fires when the first query is done
	updated  time.Time     // when progress was last computed
	progress time.Duration // work done for a query that has always been there
	queries  []query       // the first to end comes first
	arrivals []arrival
}

// query is a request at a database.
type query struct {
	end  time.Duration // the progress at which it is done
	done chan struct{}
}

// arrival says how many requests a database had when one arrived, including that one.
type arrival struct {
	at      time.Time
	present int
}

// idleDatabase returns a database that doesn't listen.
func idleDatabase(workers int) *database {
	d := &database{workers: workers, updated: time.Now()}
	d.timer = time.AfterFunc(time.Hour, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.advanceLocked()
	})
	return d
}

// newDatabase starts a database, which ends with the test. In a space, it listens on that space's address.
func newDatabase(t testing.TB, in *harness.Space, workers int) *database {
	t.Helper()
	d := idleDatabase(workers)
	t.Cleanup(d.dropQueries)
	if in == nil {
		d.Server = harness.Serve(t, d.handle)
		return d
	}
	d.Server = &harness.Server{T: t, Addr: in.Addr() + ":8080", H: http.HandlerFunc(d.handle)}
	harness.NoError(t, in.Do(func() error {
		d.Start()
		return nil
	}))
	t.Cleanup(d.Kill)
	return d
}

func (d *database) handle(w http.ResponseWriter, r *http.Request) {
	work, err := time.ParseDuration(r.Header.Get("X-Work"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	<-d.add(work)
	io.WriteString(w, "ok")
}

// add begins a query, and returns a channel that is closed when the query is done.
func (d *database) add(work time.Duration) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.advanceLocked()
	_, even := math.Modf(float64(len(d.arrivals)) * math.Phi)
	q := query{end: d.progress + time.Duration(float64(work)*(0.8+0.4*even)), done: make(chan struct{})}
	i, _ := slices.BinarySearchFunc(d.queries, q, func(a, b query) int { return cmp.Compare(a.end, b.end) })
	d.queries = slices.Insert(d.queries, i, q)
	d.arrivals = append(d.arrivals, arrival{at: d.updated, present: len(d.queries)})
	d.advanceLocked()
	return q.done
}

// advanceLocked does the work up to now, and sets the timer. Waking up late doesn't slow the remaining queries.
func (d *database) advanceLocked() {
	now := time.Now()
	for len(d.queries) > 0 {
		first := d.queries[0]
		crowding := max(1, float64(len(d.queries))/float64(d.workers))
		slowdown := crowding * (1 + (crowding-1)/4)
		due := d.updated.Add(time.Duration(float64(first.end-d.progress) * slowdown))
		if due.After(now) {
			d.progress += time.Duration(float64(now.Sub(d.updated)) / slowdown)
			d.timer.Reset(due.Sub(now))
			break
		}
		d.progress = first.end
		d.updated = due
		d.queries = d.queries[1:]
		close(first.done)
	}
	d.updated = now
}

func (d *database) dropQueries() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.timer.Stop()
	for _, q := range d.queries {
		close(q.done)
	}
	d.queries = nil
}

// peak returns the most requests that the database had at once, at any arrival from a to b.
func (d *database) peak(a, b time.Time) (most int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, x := range d.arrivals {
		if !x.at.Before(a) && x.at.Before(b) {
			most = max(most, x.present)
		}
	}
	return most
}

// queriesOf is a tenant's stream of requests to a database, at a load that is a multiple of its capacity.
func (d *database) queriesOf(tenant string, load float64, work time.Duration, to ...entrance) ask {
	a := tenantAsk(tenant, load*float64(d.workers)/work.Seconds())
	a.fields = append(a.fields, "X-Work: "+work.String())
	a.to = to
	return a
}

// TestCrowdedDatabase checks that the upstream has its capacity, and loses a third of it with three times too many requests.
func TestCrowdedDatabase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			clients int
			want    float64 // requests a second
		}{{2, 20}, {4, 40}, {12, 40 / 1.5}} {
			d := idleDatabase(4)
			begin := time.Now()
			var wg sync.WaitGroup
			for range c.clients {
				wg.Go(func() {
					for range 500 {
						<-d.add(100 * time.Millisecond)
					}
				})
			}
			wg.Wait()
			rate := float64(500*c.clients) / time.Since(begin).Seconds()
			if peak := d.peak(begin, time.Now()); math.Abs(rate/c.want-1) > 0.02 || peak != c.clients {
				t.Errorf("%d clients: %.1f/s with %d at once, want %.1f/s", c.clients, rate, peak, c.want)
			}
		}
	})
}
