// Package grpcstream finds the boundaries of the messages in a gRPC stream, and bounds the pauses between them. It does no I/O.
package grpcstream

import (
	"math"
	"time"
)

// MaxWait is the longest that the gateway waits for either side of a gRPC call, where the file sets no timeout.
const MaxWait = time.Hour

// prefixLen is the length of a message's prefix: a compression flag, and the message's length in four bytes.
const prefixLen = 5

// Scanner follows one direction of a stream. The zero value is at its start.
type Scanner struct {
	left    uint32 // unread bytes of the current message; within a prefix, the length so far
	longest uint32
	prefix  uint8 // bytes read of the current prefix
}

// Scan takes the next piece of the stream.
func (s *Scanner) Scan(p []byte) { s.ScanMessages(p, math.MaxInt64) }

// CountMessages returns how many messages begin in p, up to most. It consumes nothing.
func (s Scanner) CountMessages(p []byte, most int64) int64 {
	_, begun := s.ScanMessages(p, most)
	return begun
}

// ScanMessages is Scan, but stops before the message that follows the first most. It returns the bytes consumed, and the messages
// that begin in them.
func (s *Scanner) ScanMessages(p []byte, most int64) (consumed int, begun int64) {
	for len(p) > 0 {
		n := 1
		switch s.prefix {
		case 0:
			if begun == most {
				return consumed, begun
			}
			begun++
			s.prefix++
		case prefixLen:
			n = int(min(int64(len(p)), int64(s.left)))
			s.left -= uint32(n)
		default:
			s.left = s.left<<8 | uint32(p[0])
			s.longest = max(s.longest, s.left)
			s.prefix++
		}
		p = p[n:]
		consumed += n
		if s.prefix == prefixLen && s.left == 0 {
			s.prefix = 0
		}
	}
	return consumed, begun
}

// FinishMessage is Scan, but stops at the end of the current message. It returns how many bytes it took: 0 between two messages.
func (s *Scanner) FinishMessage(p []byte) (n int) {
	for n < len(p) && s.InMessage() {
		step := 1
		if s.prefix == prefixLen {
			step = int(min(int64(len(p)-n), int64(s.left)))
		}
		s.Scan(p[n : n+step])
		n += step
	}
	return n
}

// Longest returns the greatest length that a message has announced.
func (s *Scanner) Longest() int64 { return int64(s.longest) }

// InMessage reports whether a message has begun and is incomplete.
func (s *Scanner) InMessage() bool { return s.prefix > 0 }
