package gateway

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const fiveMessages = `policies: [{name: five, algorithm: quota, limit: 5, window: never, cost: 0, settle: "request.messages"}]
`

func TestQuotaEndsAWebSocket(t *testing.T) {
	t.Parallel()
	if rerunWithExtendedConnect(t) {
		return
	}
	f := func(edge, upstream string) {
		t.Run(edge+" to "+upstream, func(t *testing.T) {
			t.Parallel()
			closed := make(chan string, 1)
			pool := poolYAML("", endpoint(t, "http1", echoSocket(closed)))
			if upstream == "h2c" {
				pool = poolYAML("    protocol: h2c\n", endpoint(t, "h2c", echoConnect(closed)))
			}
			addr := front(t, newGateway(t, pool+"routes: [{name: all, pool: api}]\n"+fiveMessages))
			var in io.Writer
			var out *bufio.Reader
			if edge == "http1" {
				in, out = upgraded(t, addr, "/chat?a=b", "websocket")
			} else {
				in, out, _ = connected(t, addr, "/chat?a=b")
			}
			must(io.WriteString(in, strings.Repeat(frameOf(1, "hi", true), 50)))
			for i := range 5 {
				if op, got, err := readFrame(out); op != 1 || got != "hi" {
					t.Fatalf("frame %d: got opcode %d with %q (%v), want the echo", i, op, got, err)
				}
			}
			const reason = "message limit exceeded: policy five"
			op, payload, err := readFrame(out)
			if op != 8 || payload != "\x03\xf0"+reason {
				t.Fatalf("got opcode %d with %q (%v), want a Close frame with 1008", op, payload, err)
			}
			must(io.WriteString(in, frameOf(8, payload, true)))
			if got := <-closed; got != "1008 "+reason {
				t.Errorf("the endpoint was closed with %q, want 1008 and the reason", got)
			}
		})
	}
	f("http1", "http1")
	f("h2c", "http1")
	f("http1", "h2c")
	f("h2c", "h2c")
}

// A body that has arrived whole, in either direction, doesn't pass at once.
func TestQuotaEndsACall(t *testing.T) {
	t.Parallel()
	fifty := strings.Repeat(message(3), 50)
	f := func(name, settle string, body io.Reader, wantRequest, wantResponse int) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			received := make(chan int, 1)
			_, p := calls(t, "", strings.Replace(fiveMessages, "request.messages", settle, 1), func(w http.ResponseWriter, r *http.Request) {
				all, err := io.ReadAll(r.Body)
				received <- len(all) / len(message(3))
				if err == nil {
					w.Header().Set("Content-Type", "application/grpc")
					w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
					io.WriteString(w, fifty)
				}
			})
			req := must(http.NewRequest(http.MethodPost, p.url+"/", body))
			req.Header.Set("Content-Type", "application/grpc")
			resp, err := p.client.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			all := must(io.ReadAll(resp.Body))
			status := resp.Header.Get("Grpc-Status") + resp.Trailer.Get("Grpc-Status")
			text := resp.Header.Get("Grpc-Message") + resp.Trailer.Get("Grpc-Message")
			if status != "8" || !strings.Contains(text, "policy five") {
				t.Errorf("the call ended with status %q and %q, want 8 and the policy", status, text)
			}
			if got := <-received; got != wantRequest || len(all) != wantResponse*len(message(3)) {
				t.Errorf("%d messages and %d bytes of the response passed, want %d and %d messages", got, len(all), wantRequest, wantResponse)
			}
		})
	}
	f("request of known length", "request.messages", bytes.NewReader([]byte(fifty)), 5, 0)
	f("streamed request", "request.messages", struct{ io.Reader }{strings.NewReader(fifty)}, 5, 0)
	f("response", "response.messages", strings.NewReader(fifty), 50, 5)
	f("both", "request.messages + response.messages", strings.NewReader(strings.Repeat(message(3), 5)), 5, 1)
}

func TestRetryPaysForItsMessagesOnce(t *testing.T) {
	t.Parallel()
	var received atomic.Int64
	g, p := calls(t, "    retry: {attempts: 2, budget: 100%, on: [grpc-unavailable]}\n", byMessages, func(w http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		received.Add(n)
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", "14")
	})
	seven := strings.Repeat(message(10), 7)
	p.call(t, "/", strings.NewReader(seven))
	if got, want := received.Load(), int64(2*len(seven)); got != want || g.spent() != 7 {
		t.Errorf("the endpoint got %d bytes, which cost %d; want %d bytes and 7", got, g.spent(), want)
	}
}

func TestCancelEndsAPausedCall(t *testing.T) {
	t.Parallel()
	for _, settle := range []string{"request.messages", "response.messages"} {
		ended := make(chan struct{})
		g, p := calls(t, "", "policies: [{name: slow, limit: 1, window: 1m, cost: 0, settle: "+settle+"}]\n", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/grpc")
			io.WriteString(w, message(1)+message(1))
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
			close(ended)
		})
		req := must(http.NewRequest(http.MethodPost, p.url+"/", strings.NewReader(message(1)+message(1))))
		req.Header.Set("Content-Type", "application/grpc")
		resp, err := p.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		must(io.ReadFull(resp.Body, make([]byte, len(message(1)))))
		resp.Body.Close()
		select {
		case <-ended:
		case <-time.After(30 * time.Second):
			t.Fatalf("with %s, the endpoint's stream outlives the client's", settle)
		}
		settled(t, g)
	}
}
