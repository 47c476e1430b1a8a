package tls

// maxSpare is how many goroutines wait for the next connection. Their stacks have grown already, which matters to a connection
// with one request.
const maxSpare = 128

// job is a connection and its handler.
type job struct {
	conn   *Conn
	handle func(*Conn)
}

// start runs j in a spare goroutine, or else in a new one.
func (m *Mux) start(j job) {
	select {
	case m.jobs <- j:
	default:
		go m.work(j)
	}
}

// work runs jobs until enough other goroutines are spare, or m is closed.
func (m *Mux) work(j job) {
	for ok := true; ok; j, ok = m.nextJob() {
		m.run(j.conn, j.handle)
	}
}

func (m *Mux) nextJob() (j job, ok bool) {
	defer m.spare.Add(-1)
	if m.spare.Add(1) > maxSpare {
		return j, false
	}
	select {
	case j = <-m.jobs:
		return j, true
	case <-m.closed:
		return j, false
	}
}
