package fleet

import (
	"bufio"
	"context"
	"errors"
	"io"
	"time"

	"weir/cluster"
	"weir/internal/escrow"
)

// A gateway calls each other one up to ten times a second about counts. As HTTP requests, those calls would take most of a
// fleet's CPU. So each caller keeps a stream, on which every message is followed by its reply.

const (
	countsStreamTopic = "counts.stream.1"
	closeIdleAfter    = time.Minute
)

// countsLine makes the calls to one gateway, one at a time.
type countsLine struct {
	fleet *Fleet
	to    string
	calls chan escrow.Call // It has room for one, because the node waits for a call's outcome before the next.

	stream io.ReadWriteCloser // nil until a call needs it
	in     *bufio.Reader
	out    *bufio.Writer
	reply  []byte
}

// run makes calls until the channel is closed.
func (l *countsLine) run(ctx context.Context) {
	defer l.hangUp()
	for c := range l.calls {
		reply, err := l.call(ctx, c.Message)
		l.fleet.concludeCountsCall(l.to, reply, err)
	}
}

// call returns the reply to a message. It is valid until the next call.
func (l *countsLine) call(ctx context.Context, message []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	// The stream may have ended with an earlier run of that gateway. A message that arrives twice changes nothing.
	if l.stream != nil {
		reply, err := l.exchange(ctx, message)
		if isOpen := l.stream != nil; isOpen || ctx.Err() != nil {
			return reply, err
		}
	}
	if !l.fleet.takesCountStreams(l.to) {
		return l.fleet.Reach(ctx, l.to, countsTopic, message)
	}
	stream, err := l.fleet.node.Open(ctx, l.to, countsStreamTopic)
	if errors.Is(err, cluster.ErrNoHandler) {
		return l.fleet.Reach(ctx, l.to, countsTopic, message)
	}
	if err != nil {
		return nil, err
	}
	l.stream = stream
	l.in, l.out = bufio.NewReader(stream), bufio.NewWriter(stream)
	return l.exchange(ctx, message)
}

var errNoReply = errors.New("the gateway did not accept the message")

// exchange is call on the open stream. It closes the stream if that fails.
func (l *countsLine) exchange(ctx context.Context, message []byte) (reply []byte, err error) {
	stream := l.stream
	stop := context.AfterFunc(ctx, func() { stream.Close() })
	writeMessage(l.out, message)
	if err = l.out.Flush(); err == nil {
		reply, err = readMessage(l.in, l.reply)
	}
	if !stop() || err != nil {
		l.hangUp()
	}
	if err == nil && len(reply) == 0 {
		err = errNoReply
	}
	l.reply = keepSmall(reply)
	return reply, err
}

func (l *countsLine) hangUp() {
	if l.stream != nil {
		l.stream.Close()
		l.stream = nil
	}
}

// takesCountStreams reports whether a gateway is of a release that has them. It is the first that can own keys.
func (f *Fleet) takesCountStreams(name string) bool {
	for _, m := range f.members() {
		if m.Name == name {
			return m.OwnsKeys
		}
	}
	return false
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
