package fleet

import (
	"bufio"
	"context"
	"errors"
	"io"
	"time"

	"weir/limiter/escrow"
)

// A gateway calls each other one up to ten times a second about counts. As HTTP requests, those calls would take most of a
// fleet's CPU. So each caller keeps a stream, on which the replies come in the order of the calls.

const (
	countsStreamTopic = "counts.stream.1"
	closeIdleAfter    = time.Minute
)

// countsLine makes the calls to one gateway.
type countsLine struct {
	fleet *Fleet
	to    string
	calls chan escrow.Call // queue with room for escrow.MaxCalls

	stream  io.ReadWriteCloser // nil until a call needs it
	out     *bufio.Writer
	replies chan []byte // messages of the stream; closed when it has ended
}

// run makes calls until the channel is closed.
func (l *countsLine) run(ctx context.Context) {
	defer l.hangUp()
	for c := range l.calls {
		reply, err := l.call(ctx, c.Message)
		l.fleet.concludeCountsCall(l.to, reply, err)
	}
}

// call returns the reply to a message.
func (l *countsLine) call(ctx context.Context, message []byte) ([]byte, error) {
	// The stream may have ended with an earlier run of that gateway. A message that arrives twice changes nothing.
	if l.stream != nil {
		reply, err := l.exchange(ctx, message)
		if isOpen := l.stream != nil; isOpen || ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) {
			return reply, err
		}
	}
	opening, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	stream, err := l.fleet.node.Open(opening, l.to, countsStreamTopic)
	if err != nil {
		return nil, err
	}
	l.stream = stream
	l.out = bufio.NewWriter(stream)
	l.replies = make(chan []byte, escrow.MaxCalls)
	go readReplies(stream, l.replies)
	return l.exchange(ctx, message)
}

var errNoReply = errors.New("the gateway did not accept the message")

func readReplies(stream io.Reader, replies chan<- []byte) {
	defer close(replies)
	for in := bufio.NewReader(stream); ; {
		reply, err := readMessage(in, nil)
		if err != nil {
			return
		}
		replies <- reply
	}
}

// exchange is call on the open stream, which it closes if that fails. It also sends the calls that arrive meanwhile, and concludes
// all but the last one.
func (l *countsLine) exchange(ctx context.Context, message []byte) ([]byte, error) {
	stream := l.stream
	abort := func() { stream.Close() }
	stop := context.AfterFunc(ctx, abort)
	defer stop()
	timeout := time.AfterFunc(callTimeout, abort)
	defer timeout.Stop()

	l.write(message)
	calls := l.calls
	for pending := 1; ; {
		select {
		case c, ok := <-calls:
			if !ok {
				calls = nil
				continue
			}
			l.write(c.Message)
			pending++
		case reply, ok := <-l.replies:
			var err error
			switch {
			case !ok:
				return nil, l.fail(pending-1, !timeout.Stop())
			case len(reply) == 0:
				err = errNoReply
			}
			pending--
			if pending == 0 {
				return reply, err
			}
			timeout.Reset(callTimeout)
			l.fleet.concludeCountsCall(l.to, reply, err)
		}
	}
}

// write sends a message. After an error it closes the stream, which ends the replies.
func (l *countsLine) write(message []byte) {
	writeMessage(l.out, message)
	if l.out.Flush() != nil {
		l.stream.Close()
	}
}

// fail follows the end of the stream. It concludes that many calls, and returns their error.
func (l *countsLine) fail(calls int, timedOut bool) error {
	l.hangUp()
	err := io.ErrUnexpectedEOF
	if timedOut {
		err = context.DeadlineExceeded
	}
	for range calls {
		l.fleet.concludeCountsCall(l.to, nil, err)
	}
	return err
}

func (l *countsLine) hangUp() {
	if l.stream != nil {
		l.stream.Close()
		l.stream = nil
		for range l.replies { // This waits for the reader.
		}
	}
}

// serveCounts answers the messages of a stream until it ends, or until its caller has been silent for long. An empty reply is a refusal.
func (f *Fleet) serveCounts(_ string, stream io.ReadWriteCloser) {
	idle := time.AfterFunc(closeIdleAfter, func() { stream.Close() })
	defer idle.Stop()
	in, out := bufio.NewReader(stream), bufio.NewWriter(stream)
	var buffer []byte
	for {
		message, err := readMessage(in, buffer)
		if err != nil {
			return
		}
		idle.Reset(closeIdleAfter)
		reply, _ := f.policies.Counts.Answer(message, f.policies.CountsNow()) // After an error, it is empty.
		writeMessage(out, reply)
		if out.Flush() != nil {
			return
		}
		buffer = keepSmall(message)
	}
}

// keepSmall returns a buffer for reuse, unless a join has made it large.
func keepSmall(buffer []byte) []byte {
	if cap(buffer) > 64<<10 {
		return nil
	}
	return buffer
}
