package proxy

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

const renamesConfig = `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
shutdown_timeout: 1s
listeners: [{name: web_1, address: "@web", deny: [192.0.2.1]}]
pools: [{name: up_1, endpoints: [{address: "@up"}]}, {name: events_1, endpoints: [{address: "@events"}]}]
routes:
  - {name: feed_1, match: {path: /events, listeners: [web_1]}, pool: events_1}
  - {name: socket_1, match: {path: /ws, listeners: [web_1], headers: [{name: Upgrade}]}, pool: up_1}
  - {name: page, match: {path: /, listeners: [web_1]}, respond: {body: ok}}
`

// TestStreamsOutliveRenames renames the listener, the pools and the routes twice. A third edit then takes the access away.
func TestStreamsOutliveRenames(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]*strings.Replacer{
		"denied":        strings.NewReplacer("192.0.2.1", "127.0.0.1"),
		"names reused":  strings.NewReplacer("path: /events", "path: /a", "path: /ws", "path: /b"),
		"other servers": strings.NewReplacer("feed_3", "a", "socket_3", "b", "pool: up", "pool: events", "pool: events", "pool: up"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			feed := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "text/event-stream")
				_, _ = io.WriteString(w, "data: 1\n\n")
				_ = http.NewResponseController(w).Flush()
				<-r.Context().Done()
			})
			w := harness.Start(t, renamesConfig, map[string]string{"up": harness.ClosingServer(t, make(chan string, 2)), "events": feed.Addr})
			socket := harness.OpenTunnel(t, w.Addr("web"), "")
			idle, _ := held(t, w.Addr("web"), 1, "")
			resp, err := http.Get(w.URL("/events")) // it is closed below
			harness.NoError(t, err)
			defer resp.Body.Close()
			ended := make(chan struct{})
			go func() {
				_, _ = io.Copy(io.Discard, resp.Body)
				close(ended)
			}()

			var config string
			for _, suffix := range []string{"_2", "_3"} {
				config = strings.ReplaceAll(renamesConfig, "_1", suffix)
				w.WriteConfig(config)
				w.Ctl(t, "reload", 0)
			}
			select {
			case <-ended:
				t.Fatal("the event stream has ended")
			case <-time.After(1500 * time.Millisecond): // longer than shutdown_timeout, and than the interval of access checks
			}
			socket.Send(string(harness.Frame("hello", true)))
			harness.ExpectBytes(t, socket, harness.Frame("hello", false))
			idle[0].Send("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
			if r := idle[0].Read(10*time.Second, false); r.Status != 200 {
				t.Errorf("the keep-alive connection got %d, %v", r.Status, r.Err)
			}

			w.WriteConfig(edit.Replace(config))
			w.Ctl(t, "reload", 0)
			harness.ExpectBytes(t, socket, []byte{0x88})
			select {
			case <-ended:
			case <-time.After(10 * time.Second):
				t.Error("the event stream is still open")
			}
		})
	}
}
