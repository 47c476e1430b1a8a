package h3

import (
	"bufio"
	"math"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/quicvarint"
)

// acceptUnidirectional reads the streams that the client opens beside its requests, until the connection ends.
func (c *Conn) acceptUnidirectional() {
	for {
		qs, err := c.quic.AcceptUniStream(c.quic.Context())
		if err != nil {
			return
		}
		c.tasks.Go(func() {
			defer qs.ReleaseStreamCredit()
			c.readUnidirectional(qs)
		})
	}
}

func (c *Conn) readUnidirectional(qs *quic.ReceiveStream) {
	in := bufio.NewReaderSize(qs, 64)
	switch kind, err := quicvarint.Read(in); {
	case err != nil, kind > streamDecoder:
		qs.CancelRead(codeStreamCreation)
	case kind == streamPush, c.opened[kind].Swap(true):
		c.closeWith(codeStreamCreation)
	case kind == streamControl:
		c.closeWith(readControl(&frameReader{in: in}))
	default: // QPACK's streams say nothing that matters without a dynamic table
		_, _ = in.Discard(math.MaxInt) // any end of the stream is an error
		c.closeWith(codeClosedCritical)
	}
}

// readControl reads the client's control stream, and returns the error to close the connection with. No setting or frame there
// changes what a server without push or a dynamic table does.
func readControl(frames *frameReader) quic.ApplicationErrorCode {
	for first := true; frames.next() == nil; first = false {
		switch kind := frames.kind; {
		case first && kind != frameSettings:
			return codeMissingSettings
		case !first && kind == frameSettings, kind == frameData, kind == frameHeaders, neverFromClient(kind):
			return codeFrameUnexpected
		}
	}
	return codeClosedCritical
}
