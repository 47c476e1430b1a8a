package grpcstream

import (
	"encoding/binary"
	"slices"
	"testing"
)

func TestFinishMessage(t *testing.T) {
	const first = "\x00\x00\x00\x00\x03abc"
	stream := []byte(first + "\x00\x00\x00\x00\x01d")
	for read := range len(first) + 1 {
		var s Scanner
		s.Scan(stream[:read])
		want := (len(first) - read) % len(first)
		if got := s.FinishMessage(stream[read:]); got != want || s.InMessage() {
			t.Errorf("after %d bytes it took %d more, want %d; InMessage is %v", read, got, want, s.InMessage())
		}
	}
}

func TestScannerWithAnyPieceSize(t *testing.T) {
	var stream []byte
	var ends []int
	for _, n := range []int{0, 3, 300, 0, 17} {
		stream = binary.BigEndian.AppendUint32(append(stream, 1), uint32(n))
		stream = append(stream, slices.Repeat([]byte{0xff}, n)...)
		ends = append(ends, len(stream))
	}
	for size := 1; size <= len(stream); size++ {
		var s Scanner
		read := 0
		for piece := range slices.Chunk(stream, size) {
			s.Scan(piece)
			read += len(piece)
			if s.InMessage() == slices.Contains(ends, read) {
				t.Fatalf("pieces of %d: InMessage is %v after %d bytes", size, s.InMessage(), read)
			}
		}
		if s.Longest() != 300 {
			t.Fatalf("pieces of %d: the longest message has %d bytes, want 300", size, s.Longest())
		}
	}
}
