package throttle

import (
	"encoding/binary"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"weir/gateway/policy"
	"weir/gateway/verdict"
	"weir/internal/net/grpcstream"
	"weir/internal/net/websocket"
)

// drawnLimit admits a random number of the messages.
type drawnLimit struct {
	t        *rapid.T
	admitted int64
}

func (l *drawnLimit) IsEnforced() bool { return true }

func (l *drawnLimit) Admit(messages int64, _ policy.Sender) (int64, verdict.Verdict) {
	n := rapid.Int64Range(1, messages).Draw(l.t, "admitted")
	l.admitted += n
	return n, verdict.Verdict{}
}

func appendCallMessage(b []byte, size int) []byte {
	b = binary.BigEndian.AppendUint32(append(b, byte(size&1)), uint32(size))
	return append(b, make([]byte, size)...)
}

// appendSocketMessage appends a message in two fragments, with a ping between them.
func appendSocketMessage(b []byte, size int) []byte {
	b = binary.BigEndian.AppendUint16(append(b, 0x02, 126), uint16(size))
	b = append(b, slices.Repeat([]byte{0x81}, size)...)
	return append(b, 0x89, 0, 0x80, 0)
}

// However the bytes arrive, exactly the admitted messages have begun in what was forwarded.
func TestOnlyAdmittedMessagesBegin(t *testing.T) {
	f := func(newFraming func() Framing, appendMessage func([]byte, int) []byte) {
		rapid.Check(t, func(t *rapid.T) {
			var stream []byte
			var starts []int
			for _, size := range rapid.SliceOfN(rapid.OneOf(rapid.IntRange(0, 3), rapid.IntRange(0, 3000)), 0, 20).Draw(t, "sizes") {
				starts = append(starts, len(stream))
				stream = appendMessage(stream, size)
			}
			framing, limit := newFraming(), &drawnLimit{t: t}
			for at := 0; at < len(stream); {
				piece := stream[at:][:rapid.IntRange(1, min(len(stream)-at, 700)).Draw(t, "piece")]
				n, _ := Next(piece, framing, limit, nil)
				at += n
				if begun, _ := slices.BinarySearch(starts, at); n == 0 || int64(begun) != limit.admitted {
					t.Fatalf("after %d more bytes, %d messages have begun, and %d are admitted", n, begun, limit.admitted)
				}
			}
		})
	}
	f(func() Framing { return new(grpcstream.Scanner) }, appendCallMessage)
	f(func() Framing { return new(websocket.Frames) }, appendSocketMessage)
}

func TestLongestMessageIsOne(t *testing.T) {
	longest := []byte{0, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}
	if got := new(grpcstream.Scanner).CountMessages(longest, maxBatch); got != 1 {
		t.Errorf("counted %d messages, want 1", got)
	}
}
