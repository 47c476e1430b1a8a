package permits

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// model says what a server does with more requests than it has workers.
type model int

const (
	queues   model = iota // first come, first served
	thrashes              // runs all at once, and loses speed as a database does
	refuses               // answers 503
)

// server has a known capacity. It also works for gateways that are gone.
type server struct {
	world   *world
	model   model
	workers int

	jobs    []*job
	at      mono.Time
	version int // of the jobs; the next completion belongs to one

	// Since the last measure.
	since mono.Time
	peak  int
	held  time.Duration // requests × time
	flows []*flow
}

type job struct {
	flow *flow
	left float64 // ns of work
	done func()
}

// flow is one tenant's traffic. It sends at random times, whatever the responses are.
type flow struct {
	band   shaping.Band
	weight uint16
	load   float64       // the work that it asks for, as a share of the server's capacity
	work   time.Duration // of a request, on average
	spread float64       // sigma of its lognormal distribution; 0.15 if 0
	at     []int         // the gateways that it uses; all if empty

	tally
}

// tally is what became of a flow's requests since the last measure.
type tally struct {
	served, failed int
	shed           int     // of those that failed
	worked         float64 // ns
	delays         []time.Duration
}

// offer starts the flows, which never end.
func (w *world) offer(m model, workers int, flows ...flow) *server {
	s := &server{world: w, model: m, workers: workers, at: w.now()}
	for i, f := range flows {
		s.flows = append(s.flows, &f)
		s.send(&f, uint64(i+1), rand.New(rand.NewPCG(w.random.Uint64(), 0)))
	}
	return s
}

func (s *server) send(f *flow, id uint64, random *rand.Rand) {
	w := s.world
	gap := float64(f.work) / (f.load * float64(s.workers))
	sigma := max(f.spread, 0.15)
	var next func()
	next = func() {
		w.after(time.Duration(random.ExpFloat64()*gap), next)
		work := float64(f.work) * math.Exp(sigma*random.NormFloat64()-sigma*sigma/2)
		class, sent := shaping.Class{Band: f.band, Weight: f.weight, Flow: id}, w.now()
		switch g := w.pick(f.at, random.Float64()); {
		case g == nil:
		case g.shedder != nil && g.shedder.Shed(f.band, w.random.Uint32()) && g.pool.Crowds(class):
			f.failed++
			f.shed++
		default:
			w.enter(g, class, func(r *request) { s.forward(r, f, work, sent) })
		}
	}
	w.after(0, next)
}

// pick is the load balancer, which knows at once who is up.
func (w *world) pick(at []int, roll float64) *gateway {
	var up []*gateway
	for i, g := range w.gateways {
		wanted := len(at) == 0 || slices.ContainsFunc(at, func(n int) bool { return n%len(w.gateways) == i })
		if wanted && !g.down && !g.paused && !g.draining {
			up = append(up, g)
		}
	}
	if len(up) == 0 {
		return nil
	}
	return up[int(roll*float64(len(up)))]
}

// refusalTakes is how long a server that is full takes to say so.
const refusalTakes = 300 * time.Microsecond

func (s *server) forward(r *request, f *flow, work float64, sent mono.Time) {
	w, begun := s.world, s.world.now()
	if r.refusal != shaping.OK {
		f.failed++
		return
	}
	if s.model == refuses && len(s.jobs) >= s.workers {
		f.failed++
		leave := func() {
			r.seat.LeaveWith(shaping.Observation{Sample: shaping.Ignore, RTT: refusalTakes, Now: w.now(), Refused: true}, refusalTakes)
		}
		w.after(refusalTakes, func() { r.gateway.do(leave) })
		return
	}
	s.advance()
	s.jobs = append(s.jobs, &job{flow: f, left: work, done: func() {
		r.gateway.do(func() {
			f.served++
			f.delays = append(f.delays, w.now().Sub(sent)-time.Duration(work))
			r.seat.Leave(shaping.Success, w.now().Sub(begun), w.now())
		})
	}})
	s.peak = max(s.peak, len(s.jobs))
	s.plan()
}

// active returns the jobs that make progress, and their speed.
func (s *server) active() ([]*job, float64) {
	if s.model == thrashes && len(s.jobs) > s.workers {
		crowd := float64(len(s.jobs)) / float64(s.workers)
		return s.jobs, 1 / crowd / (1 + (crowd-1)/4)
	}
	return s.jobs[:min(len(s.jobs), s.workers)], 1
}

func (s *server) advance() {
	passed := s.world.now().Sub(s.at)
	s.at = s.world.now()
	s.held += passed * time.Duration(len(s.jobs))
	jobs, speed := s.active()
	for _, j := range jobs {
		j.left -= speed * float64(passed)
		j.flow.worked += speed * float64(passed)
	}
}

// plan schedules the next completion.
func (s *server) plan() {
	s.version++
	version := s.version
	jobs, speed := s.active()
	if len(jobs) == 0 {
		return
	}
	first := jobs[0]
	for _, j := range jobs {
		if j.left < first.left {
			first = j
		}
	}
	s.world.after(time.Duration(max(0, first.left)/speed), func() {
		if version == s.version {
			s.advance()
			s.jobs = slices.DeleteFunc(s.jobs, func(j *job) bool { return j == first })
			s.plan()
			first.done()
		}
	})
}

// measure lets d pass, and keeps only what happens in that time.
func (s *server) measure(d time.Duration) {
	s.advance()
	s.since, s.peak, s.held = s.at, len(s.jobs), 0
	for _, f := range s.flows {
		f.tally = tally{}
	}
	s.world.run(d)
	s.advance()
}

func (s *server) capacity() float64 { return float64(s.at.Sub(s.since)) * float64(s.workers) }

func (s *server) worked() (all float64) {
	for _, f := range s.flows {
		all += f.worked
	}
	return all
}

// goodput is the work that was done, in percent of the capacity.
func (s *server) goodput() float64 { return 100 * s.worked() / s.capacity() }

// crowd is the mean number of requests at the server for each worker.
func (s *server) crowd() float64 { return float64(s.held) / s.capacity() }

// share is a flow's part of the work, in percent.
func (s *server) share(flow int) float64 { return 100 * s.flows[flow].worked / s.worked() }

// served is the percentage of a flow's requests that succeeded.
func (s *server) served(flow int) float64 {
	f := s.flows[flow]
	return 100 * float64(f.served) / float64(max(1, f.served+f.failed))
}

// delay is the 95th percentile of the time that a flow's requests take beyond their work.
func (s *server) delay(flow int) time.Duration {
	delays := slices.Sorted(slices.Values(s.flows[flow].delays))
	if len(delays) == 0 {
		return math.MaxInt64
	}
	return delays[len(delays)*95/100]
}
