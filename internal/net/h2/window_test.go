package h2

import (
	"bytes"
	"io"
	"sync"
	"testing"
	"time"

	"weir/internal/base/budget"
	"weir/internal/base/mono"
)

// countedStream is a stream without a connection, with a budget that denies needs below least.
type countedStream struct {
	stream
	t     *testing.T
	held  int
	least budget.Need
}

func newCountedStream(t *testing.T, length int64, prepaid bool) *countedStream {
	s := &countedStream{t: t}
	s.begin(&base{output: output{flushing: true}})
	s.left = length
	s.Count(func(n int, need budget.Need) bool {
		if need < s.least {
			return false
		}
		s.held += n
		return true
	}, prepaid)
	return s
}

func (s *countedStream) receive(n int64) {
	s.recvWindow -= n
	if s.left > 0 {
		s.left -= n
	}
	s.remoteEnd = s.left == 0
	s.putLocked(make([]byte, n))
}

// forward receives and reads all that the window allows.
func (s *countedStream) forward() {
	s.receive(s.recvWindow)
	s.Read(make([]byte, largeWindow))
}

func (s *countedStream) expect(what string, window int64, held int) {
	s.t.Helper()
	if s.recvWindow != window || s.held != held {
		s.t.Errorf("%s: the window is %d with %d bytes counted, want %d with %d", what, s.recvWindow, s.held, window, held)
	}
}

func TestWindowGrowsOnlyWhileABodyIsForwarded(t *testing.T) {
	const growth = largeWindow - streamWindow
	s := newCountedStream(t, 1<<30, true)
	s.receive(streamWindow)
	s.expect("waiting", 0, 0)
	s.forward()
	s.expect("forwarded", largeWindow, growth)

	s.least = budget.Normal
	s.forward()
	s.expect("without spare memory", streamWindow, 0)

	s.least = budget.Spare
	s.resizeLocked(s.updatedAt.Add(slowHalf))
	s.expect("read slowly", streamWindow, 0)
	s.updatedAt = mono.Never
	s.forward()
	s.expect("read quickly again", largeWindow, growth)
	s.Count(nil, false)
	s.expect("after the request", largeWindow, 0)
}

func TestWindowGrowsOnlyToTheEndOfItsBody(t *testing.T) {
	s := newCountedStream(t, 3*streamWindow, true)
	s.forward()
	s.expect("after a third", 2*streamWindow, streamWindow)
	s.forward()
	s.expect("at the end", 0, 0)
}

func TestStreamCountsOnlyWhileItStalls(t *testing.T) {
	s := newCountedStream(t, noLength, false)
	s.receive(100)
	s.expect("with one message", streamWindow-100, 0)
	s.receive(streamWindow - 100)
	s.expect("stalled", 0, streamWindow)
	s.forward()
	s.expect("read", streamWindow, 0)

	s.least = budget.Forced
	s.awaited = true
	s.forward()
	s.expect("read at once, without memory", streamWindow, 0)
	s.awaited = false
	s.receive(streamWindow)
	if _, err := s.Read(make([]byte, 1)); err != ErrNoMemory || s.in.size > 0 {
		t.Errorf("stalled without memory: got %v with %d bytes buffered, want ErrNoMemory with none", err, s.in.size)
	}
}

func TestUnreadKeepsTheOrderOfBytes(t *testing.T) {
	var u unread
	var want bytes.Buffer
	sizes := []int{1, 100, smallBuffer, 5000, maxFrame, 3 * maxFrame, 0}
	for i := range 200 {
		piece := bytes.Repeat([]byte{byte(i)}, sizes[i%7])
		u.write(piece)
		want.Write(piece)
		got := make([]byte, sizes[i/7%7])
		n := u.read(got)
		if !bytes.Equal(got[:n], want.Next(len(got))) || u.size != want.Len() {
			t.Fatalf("step %d: read %d bytes and left %d, want the bytes in order and %d left", i, n, u.size, want.Len())
		}
	}
}

func TestStalledStreamsLeaveTheConnectionItsWindow(t *testing.T) {
	o := options()
	o.Streams = 100
	o.Handle = func(s *Stream) {
		if pathOf(s) == "/hang" {
			hang(s)
		} else {
			echo(s)
		}
	}
	p := dial(t, o)
	p.ask(1, false)
	for i := range uint32(2 * connWindow / streamWindow) {
		p.ask(2*i+3, false, ":path", "/hang")
		for range streamWindow / maxFrame {
			p.WriteData(2*i+3, false, make([]byte, maxFrame))
		}
	}
	p.WriteData(1, true, []byte("hello"))
	if got := p.fate(1); got != "end" {
		t.Errorf("a POST beside 32 stalled uploads gets %s, want its response", got)
	}
}

// The streams here hold more than either end's connection window. Both ends are real, so each obeys the other's windows.
func TestManyPausedStreamsHoldUpNoOther(t *testing.T) {
	const paused = clientWindow/streamWindow + 44
	window := make([]byte, streamWindow)
	o := options()
	o.Streams = paused + 1
	resume := make(chan struct{})
	var filled sync.WaitGroup
	filled.Add(paused)
	o.Handle = func(s *Stream) {
		s.WriteHead(response(200), false)
		if s.id < 2*paused {
			s.WriteData(window, false)
			s.Flush()
			filled.Done()
			<-resume
		}
		n, _ := io.Copy(io.Discard, s)
		s.WriteData(make([]byte, n), true)
		s.Flush()
	}
	server, client := pair(t)
	start(t, o, server)
	co := clientOptions()
	co.Streams = o.Streams
	c := serveFar(t, client, co)
	if err := c.Ready(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	upload := func(body []byte) *Call {
		k := asks(t, c, "POST", false)
		t.Cleanup(k.Close)
		k.WriteData(body, true)
		k.Flush()
		return k
	}

	var calls []*Call
	for range paused {
		calls = append(calls, upload(window))
	}
	filled.Wait()
	const long = clientWindow + connWindow
	if n, err := io.Copy(io.Discard, upload(make([]byte, long))); n != long || err != nil {
		t.Errorf("beside the paused streams, another got %d bytes and %v, want %d", n, err, long)
	}
	close(resume)
	for _, k := range calls {
		if n, err := io.Copy(io.Discard, k); n != 2*streamWindow || err != nil {
			t.Fatalf("after its pause, a stream got %d bytes and %v, want %d", n, err, 2*streamWindow)
		}
	}
}
