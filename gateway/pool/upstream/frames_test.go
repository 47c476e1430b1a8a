package upstream

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"weir/internal/base/mono"
	"weir/internal/net/h2"
	"weir/internal/net/h2/h2test"
)

// narrowEndpoint has a window of 3 bytes, which it widens byte by byte if open. It responds with what it received.
func narrowEndpoint(t *testing.T, open bool) (address string) {
	return eachConn(t, func(c net.Conn) {
		io.ReadFull(c, make([]byte, len(h2.Preface))) //nolint:errcheck // the next read tells
		h := http2.NewFramer(c, c)
		h.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		h.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 3}) //nolint:errcheck // as above
		var got strings.Builder
		answer := func(id uint32) {
			h.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: []byte{0x88}, EndHeaders: true})
			h.WriteData(id, true, []byte(got.String())) //nolint:errcheck // the client tells
		}
		for {
			frame, err := h.ReadFrame()
			if err != nil {
				return
			}
			id := frame.Header().StreamID
			switch frame := frame.(type) {
			case *http2.MetaHeadersFrame:
				for _, f := range frame.RegularFields() {
					if f.Name == "x-a" || f.Name == "x-sum" {
						fmt.Fprintf(&got, "%s: %s;", f.Name, f.Value)
					}
				}
				if frame.StreamEnded() || !open {
					answer(id)
				}
			case *http2.DataFrame:
				if got.Write(frame.Data()); frame.StreamEnded() {
					answer(id)
				} else if open {
					h.WriteWindowUpdate(id, 1) //nolint:errcheck // as above
				}
			}
		}
	})
}

// indexedEndpoint sends the same gRPC response to every request, without allocating.
func indexedEndpoint(t *testing.T) (address string) {
	return eachConn(t, h2test.ServeFixed)
}

// An endpoint that allows no streams is not buried in connections.
func TestNoStreams(t *testing.T) {
	var conns atomic.Int32
	u := endpoint(t, "h2c", false, eachConn(t, func(c net.Conn) {
		conns.Add(1)
		defer conns.Add(-1)
		io.ReadFull(c, make([]byte, len(h2.Preface))) //nolint:errcheck // the next read tells
		f := http2.NewFramer(c, c)
		f.WriteSettings(http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: 0}) //nolint:errcheck // as above
		for {
			if _, err := f.ReadFrame(); err != nil {
				return
			}
		}
	}))
	for range 20 {
		if _, err := u.Get(mono.Now(), false, false); err == nil {
			t.Fatal("a stream")
		}
	}
	for end := time.Now().Add(2 * time.Second); conns.Load() > 1; {
		if time.Now().After(end) {
			t.Fatalf("%d connections", conns.Load())
		}
		time.Sleep(time.Millisecond)
	}
}
