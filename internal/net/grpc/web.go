package grpc

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"strings"
)

const (
	webType        = "application/grpc-web"
	framePrefix    = 5       // bytes: flags and length
	trailersFlag   = 0x80    // uncompressed trailers
	maxWebTrailers = 8 << 10 // bytes that are searched for the status
)

// IsWebType reports whether a content type is gRPC-Web's, binary or text.
func IsWebType(contentType string) bool { return strings.HasPrefix(contentType, webType) }

// WebStatus finds the status of a gRPC-Web response, which is the last frame of its body. It skips the messages, and
// keeps at most 8 KiB.
type WebStatus struct {
	text     bool   // the body is base64
	quantum  []byte // the start of a group of four base64 characters
	prefix   []byte // of the current frame
	left     uint32 // bytes of the current frame that are still to come
	trailers []byte
	damaged  bool
}

// NewWebStatus returns a WebStatus for a response of that content type.
func NewWebStatus(contentType string) *WebStatus {
	return &WebStatus{text: strings.HasPrefix(contentType, webType+"-text")}
}

// Take reads the next piece of the body.
func (w *WebStatus) Take(piece []byte) {
	if !w.text {
		w.takeFrames(piece)
		return
	}
	// Padding may stand anywhere, because a server encodes each frame on its own.
	for len(piece) > 0 && !w.damaged {
		n := min(4-len(w.quantum), len(piece))
		w.quantum = append(w.quantum, piece[:n]...)
		piece = piece[n:]
		if len(w.quantum) < 4 {
			return
		}
		if w.left > 3 && w.prefix[0] != trailersFlag && w.quantum[3] != '=' {
			w.left -= 3 // the inside of a message needs no decoding
		} else {
			var decoded [3]byte
			n, err := base64.StdEncoding.Decode(decoded[:], w.quantum)
			w.damaged = err != nil
			w.takeFrames(decoded[:n])
		}
		w.quantum = w.quantum[:0]
	}
}

func (w *WebStatus) takeFrames(piece []byte) {
	for len(piece) > 0 {
		if len(w.prefix) == framePrefix && w.left == 0 {
			w.prefix = w.prefix[:0]
		}
		if len(w.prefix) < framePrefix {
			w.prefix = append(w.prefix, piece[0])
			piece = piece[1:]
			if len(w.prefix) == framePrefix {
				w.left = binary.BigEndian.Uint32(w.prefix[1:])
			}
			continue
		}
		n := int(min(int64(w.left), int64(len(piece))))
		if w.prefix[0] == trailersFlag {
			w.trailers = append(w.trailers, piece[:min(n, maxWebTrailers-len(w.trailers))]...)
		}
		w.left -= uint32(n)
		piece = piece[n:]
	}
}

// Code returns the status in what Take has read, or NoCall if there is none.
func (w *WebStatus) Code() Code {
	for line := range bytes.Lines(w.trailers) {
		name, value, _ := bytes.Cut(line, []byte(":"))
		if bytes.EqualFold(name, []byte("grpc-status")) {
			return ParseCode(string(bytes.TrimSpace(value)))
		}
	}
	return NoCall
}
