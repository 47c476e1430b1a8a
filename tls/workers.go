package tls

import (
	"sync/atomic"

	"weir/internal/base/lane"
)

// maxSpare is how many goroutines wait for the next connection. Their stacks have grown already, which matters to a connection
// with one request.
const maxSpare = 128

// job is a connection and its handler.
type job struct {
	conn   *Conn
	handle func(*Conn)
}

// workers is the spare goroutines of one lane.
type workers struct {
	jobs   chan job
	closed chan struct{} // closed together with Mux.closed, because a select locks each of its channels
	spare  atomic.Int32
	_      lane.Pad
}

func newWorkers(lanes int) []workers {
	all := make([]workers, lanes)
	for i := range all {
		all[i].jobs = make(chan job)
		all[i].closed = make(chan struct{})
	}
	return all
}

// start runs j in a spare goroutine, or else in a new one.
func (m *Mux) start(j job) {
	w := &m.workers[lane.Pick(len(m.workers))]
	select {
	case w.jobs <- j:
	default:
		go m.work(w, j)
	}
}

// work runs jobs until enough other goroutines are spare, or m is closed.
func (m *Mux) work(w *workers, j job) {
	for ok := true; ok; j, ok = w.nextJob(maxSpare / len(m.workers)) {
		m.run(j.conn, j.handle)
	}
}

func (w *workers) nextJob(mostSpare int) (j job, ok bool) {
	defer w.spare.Add(-1)
	if int(w.spare.Add(1)) > mostSpare {
		return j, false
	}
	select {
	case j = <-w.jobs:
		return j, true
	case <-w.closed:
		return j, false
	}
}
