package telemetry

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	logBuffer  = 1 << 20                // bytes of buffered lines; the writer has a second buffer of this size
	flushAfter = 100 * time.Millisecond // the longest that a line stays buffered
	stuckAfter = 2 * time.Second        // Reopen and Close wait at most this long for the writer
)

// ErrStuck means that the output is blocked, so the access log can't be flushed or reopened.
var ErrStuck = errors.New("access log: writing to the output is blocked")

// AccessLogOptions say where an access log goes and what goes into it.
type AccessLogOptions struct {
	Output      string       // stdout, stderr, off, or the path of a file to append to
	Sample      float64      // share of requests written, 0 to 1
	SecretQuery []string     // names of query parameters whose values are secret
	Credentials bool         // so are code, otp and those that are named like a credential
	PublicQuery []string     // except for these
	Log         *slog.Logger // optional; reports when writes start failing and when they recover
}

// AccessLog writes a line per request. Wants, Log and Dropped are safe for concurrent use and never wait for the output.
type AccessLog struct {
	secretQuery secretParams
	always      bool   // every request is wanted
	threshold   uint64 // of 2^64: the share of requests wanted

	scratch sync.Pool // *[]byte, a line
	dropped atomic.Uint64

	mu      sync.Mutex
	waiting []byte // whole lines, at most logBuffer bytes
	lines   uint64 // in waiting
	closed  bool

	w *logWriter // nil: off
}

// OpenAccessLog opens an access log and starts its writer, which Close stops. It creates a missing file with mode 0640. An empty output or
// a sample outside 0 to 1 is an error.
func OpenAccessLog(o AccessLogOptions) (*AccessLog, error) {
	if !(o.Sample >= 0 && o.Sample <= 1) {
		return nil, fmt.Errorf("access log: sample %v is not between 0 and 1", o.Sample)
	}
	l := &AccessLog{always: o.Sample == 1, threshold: uint64(o.Sample*(1<<63)) << 1}
	l.secretQuery = secretParams{names: o.SecretQuery, credentials: o.Credentials, public: o.PublicQuery}
	l.scratch.New = func() any { return new([]byte) }
	if o.Output == "off" {
		return l, nil
	}
	file, err := openOutput(o.Output)
	if err != nil {
		return nil, err
	}
	l.start(file, o)
	return l, nil
}

func openOutput(output string) (*os.File, error) {
	switch output {
	case "":
		return nil, errors.New("access log: no output is configured")
	case "stdout":
		return os.Stdout, nil
	case "stderr":
		return os.Stderr, nil
	}
	f, err := os.OpenFile(output, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return nil, fmt.Errorf("access log: %w", err)
	}
	return f, nil
}

// Wants reports whether to log a request. Refusals and 5xx responses are always wanted, and the rest is sampled.
func (l *AccessLog) Wants(status int, refused bool) bool {
	if l.w == nil {
		return false
	}
	return l.always || refused || status >= 500 || rand.Uint64() < l.threshold
}

// Rate returns the chance that Wants is true for such a request.
func (l *AccessLog) Rate(status int, refused bool) float64 {
	if l.always || refused || status >= 500 {
		return 1
	}
	return float64(l.threshold) / (1 << 64)
}

// Log buffers a line for e, regardless of Wants, unless the output is off. It keeps no reference to e, and doesn't allocate in steady
// state. If the buffer is full or the log is closed, the line is dropped and counted.
func (l *AccessLog) Log(e *Entry) {
	if l.w == nil {
		return
	}
	line := l.scratch.Get().(*[]byte)
	*line = appendEntry((*line)[:0], e, l.secretQuery)
	l.put(*line)
	l.scratch.Put(line)
}

func (l *AccessLog) put(line []byte) {
	l.mu.Lock()
	before := len(l.waiting)
	if l.closed || before+len(line) > logBuffer {
		l.mu.Unlock()
		l.dropped.Add(1)
		return
	}
	l.waiting = append(l.waiting, line...)
	l.lines++
	after := len(l.waiting)
	l.mu.Unlock()

	// The writer is woken twice per buffer at most: a wake-up may cost a system call.
	if before == 0 {
		signal(l.w.first)
	}
	if before < logBuffer/2 && after >= logBuffer/2 {
		signal(l.w.half)
	}
}

// swap takes what is waiting and leaves empty in its place.
func (l *AccessLog) swap(empty []byte) (full []byte, lines uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	full, lines = l.waiting, l.lines
	l.waiting, l.lines = empty[:0], 0
	return full, lines
}

// Reopen flushes the log and opens its path again, after rotation. If that fails, the old file stays in use. It returns ErrStuck after 2
// s.
func (l *AccessLog) Reopen() error {
	if l.w == nil || l.w.output == "stdout" || l.w.output == "stderr" {
		return nil
	}
	reply := make(chan error, 1)
	timeout := time.After(stuckAfter)
	select {
	case l.w.reopen <- reply:
	case <-l.w.done:
		return os.ErrClosed
	case <-timeout:
		return ErrStuck
	}
	select {
	case err := <-reply:
		return err
	case <-timeout:
		return ErrStuck
	}
}

// Close flushes and closes the log, and later lines are dropped. After 2 s it returns ErrStuck, and the writer stops once the output
// unblocks. A second Close does nothing.
func (l *AccessLog) Close() error {
	if l.w == nil {
		return nil
	}
	l.mu.Lock()
	again := l.closed
	l.closed = true
	l.mu.Unlock()
	if again {
		return nil
	}
	close(l.w.stop)
	timeout := time.After(stuckAfter)
	select {
	case <-l.w.done:
		return l.w.err
	case <-timeout:
		return ErrStuck
	}
}

// Dropped returns the number of lines lost to a full buffer, a closed log or a failed write.
func (l *AccessLog) Dropped() uint64 { return l.dropped.Load() }

// signal wakes the receiver of c without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// logWriter drains an AccessLog's buffer. Its goroutine owns all fields except the channels.
type logWriter struct {
	log    *AccessLog
	output string
	file   io.WriteCloser
	report *slog.Logger
	spare  []byte // the buffer that is not waiting

	first  chan struct{} // a line came into an empty buffer
	half   chan struct{} // the buffer is half full
	reopen chan chan error
	stop   chan struct{}
	done   chan struct{}

	torn    bool  // the output may end in the middle of a line
	failing bool  // the last write failed
	err     error // of the close, to be read after done
}

// start gives l a writer to file, and runs it.
func (l *AccessLog) start(file io.WriteCloser, o AccessLogOptions) {
	l.w = &logWriter{
		log: l, output: o.Output, file: file, report: o.Log,
		first: make(chan struct{}, 1), half: make(chan struct{}, 1),
		reopen: make(chan chan error), stop: make(chan struct{}), done: make(chan struct{}),
	}
	if l.w.report == nil {
		l.w.report = slog.New(slog.DiscardHandler)
	}
	go l.w.run()
}

func (w *logWriter) run() {
	defer close(w.done)
	tick := time.NewTimer(flushAfter)
	tick.Stop()
	defer tick.Stop()
	for {
		select {
		case <-w.first:
			tick.Reset(flushAfter)
		case <-tick.C:
			w.flush()
		case <-w.half:
			w.flush()
		case reply := <-w.reopen:
			w.flush()
			reply <- w.open()
		case <-w.stop:
			w.flush()
			if w.file != os.Stdout && w.file != os.Stderr {
				w.err = w.file.Close()
			}
			return
		}
	}
}

// flush writes what is waiting. Lines that can't be written are lost and counted.
func (w *logWriter) flush() {
	full, lines := w.log.swap(w.spare)
	w.spare = full
	if len(full) == 0 {
		return
	}
	if w.torn {
		if _, err := w.file.Write([]byte{'\n'}); err != nil {
			w.lost(lines, err)
			return
		}
		w.torn = false
	}
	n, err := w.file.Write(full)
	if err != nil {
		written := uint64(bytes.Count(full[:n], []byte{'\n'}))
		w.torn = n > 0 && full[n-1] != '\n'
		w.lost(lines-written, err)
		return
	}
	if w.failing {
		w.failing = false
		w.report.Info("access log is writable again", "output", w.output, "dropped", w.log.Dropped())
	}
}

func (w *logWriter) lost(lines uint64, err error) {
	w.log.dropped.Add(lines)
	if !w.failing {
		w.failing = true
		w.report.Error("cannot write the access log; dropping lines", "output", w.output, "error", err)
	}
}

// open replaces the file by the one that is now at the output's path.
func (w *logWriter) open() error {
	f, err := openOutput(w.output)
	if err != nil {
		return err
	}
	old := w.file
	w.file, w.torn = f, false
	return old.Close()
}
