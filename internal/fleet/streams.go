package fleet

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/cluster"
)

// Permits and the owners of keys each have a stream between any two gateways. The gateway with the later name opens it, and
// a slow one opens its own for permits. Each message follows its length, in four bytes.

// redialMost is the longest pause between attempts to open a stream.
const redialMost = 500 * time.Millisecond

// dialer keeps a stream of one topic open to each of its candidates.
type dialer struct {
	topic      string
	members    *cluster.Cluster
	candidates func() []string
	serve      func(peer string, stream io.ReadWriteCloser) // It returns when the stream has ended.
}

// run dials until ctx ends. After each signal of changed, it calls update and then looks for new candidates.
func (d dialer) run(ctx context.Context, changed chan struct{}, update func()) {
	var running sync.WaitGroup
	defer running.Wait()
	dialing := map[string]chan struct{}{}
	ended := make(chan string)
	signal(changed)
	for {
		select {
		case <-ctx.Done():
			return
		case name := <-ended:
			delete(dialing, name)
			signal(changed)
		case <-changed:
			update()
			for _, name := range d.candidates() {
				if dialing[name] == nil {
					again := make(chan struct{}, 1)
					dialing[name] = again
					running.Go(func() { d.dial(ctx, name, again, ended) })
				}
				signal(dialing[name])
			}
		}
	}
}

// dial keeps a stream to a gateway for as long as it is a candidate, and then sends its name to ended. again cuts a pause short.
func (d dialer) dial(ctx context.Context, name string, again <-chan struct{}, ended chan<- string) {
	pause := backoff.Backoff{Min: redialMost / 8, Max: redialMost}
	for slices.Contains(d.candidates(), name) {
		opening, cancel := context.WithTimeout(ctx, callTimeout)
		stream, err := d.members.Open(opening, name, d.topic)
		cancel()
		if err == nil {
			stop := context.AfterFunc(ctx, func() { stream.Close() })
			opened := time.Now()
			d.serve(name, stream)
			stop()
			if time.Since(opened) > redialMost {
				pause.Reset()
			}
		}
		if !backoff.SleepOrWake(ctx, pause.Next(), again) {
			return
		}
	}
	select {
	case ended <- name:
	case <-ctx.Done():
	}
}

// readMessage returns a stream's next message. It reuses buffer if that is large enough.
func readMessage(in *bufio.Reader, buffer []byte) ([]byte, error) {
	header, err := in.Peek(4)
	if err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(header)
	if length > cluster.MaxCall {
		return nil, errors.New("the message is too large")
	}
	_, _ = in.Discard(len(header)) // Peek has buffered these bytes.
	message := slices.Grow(buffer[:0], int(length))[:length]
	_, err = io.ReadFull(in, message)
	return message, err
}

// writeMessage buffers a message. Flush returns the error, if there is one.
func writeMessage(out *bufio.Writer, message []byte) {
	_, _ = out.Write(binary.BigEndian.AppendUint32(out.AvailableBuffer(), uint32(len(message))))
	_, _ = out.Write(message)
}

// signal wakes the receiver of a channel that has room for one value.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
