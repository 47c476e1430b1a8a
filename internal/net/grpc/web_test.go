package grpc

import (
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
)

func frame(flags byte, payload string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{flags}, uint32(len(payload))), payload...)
}

func TestWebStatusIsFoundHoweverTheBodyIsCut(t *testing.T) {
	decoy := frame(0, string(frame(trailersFlag, "grpc-status: 14\r\n")))
	failed := frame(trailersFlag, "grpc-message: oh\r\nGrpc-Status:13\r\n")
	for _, c := range []struct {
		want   Code
		frames [][]byte
	}{
		{Internal, [][]byte{failed}},
		{Internal, [][]byte{decoy, frame(0, ""), frame(1, "x"), frame(0, strings.Repeat("y", 300)), failed}},
		{OK, [][]byte{decoy, frame(trailersFlag, "grpc-status: 0")}},
		{NoCall, [][]byte{decoy}},
		{NoCall, [][]byte{frame(trailersFlag, strings.Repeat("a: b\r\n", 2000)+"grpc-status: 2")}},
	} {
		var byFrame []byte
		for _, f := range c.frames {
			byFrame = base64.StdEncoding.AppendEncode(byFrame, f)
		}
		whole := slices.Concat(c.frames...)
		bodies := map[string][]byte{
			"application/grpc-web+proto":      whole,
			"application/grpc-web-text":       byFrame,
			"application/grpc-web-text+proto": base64.StdEncoding.AppendEncode(nil, whole),
		}
		for contentType, body := range bodies {
			for _, size := range []int{1, 2, 3, 7, len(body)} {
				w := NewWebStatus(contentType)
				for piece := range slices.Chunk(body, size) {
					w.Take(piece)
				}
				if got := w.Code(); got != c.want {
					t.Errorf("%s in pieces of %d: got %d, want %d", contentType, size, got, c.want)
				}
			}
		}
	}
}

func FuzzWebStatus(f *testing.F) {
	f.Add([]byte("AAAAAAU=!!!!gA=="), true)
	f.Add([]byte("\x80\xff\xff\xff\xffgrpc-status"), false)
	f.Fuzz(func(t *testing.T, body []byte, text bool) {
		w := WebStatus{text: text}
		w.Take(body)
		if len(w.trailers) > maxWebTrailers || w.Code() == Awaited {
			t.Errorf("%d bytes are kept, and the status is %d", len(w.trailers), w.Code())
		}
	})
}
