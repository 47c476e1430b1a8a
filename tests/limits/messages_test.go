package limits

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const chatConfig = `
dimensions: [{name: tenant, from: "query:tenant"}]
pools: [{name: chat, endpoints: [{address: %q}]}]
routes: [{name: chat, pool: chat}]
policies: [{name: messages, cost: 0, settle: request.messages, %s}]
`

func TestSocketIOGetsItsRate(t *testing.T) {
	t.Parallel()
	app := harness.StartNodeApp(t, "socketio", nil)
	gateways := harness.StartGateways(t, 3, fmt.Sprintf(chatConfig, app, "dimensions: [tenant], limit: 50, window: 1s"))
	args := []string{"testdata/socketio/chatter.js"}
	for _, w := range gateways {
		args = append(args, w.URL(""))
	}
	out, err := exec.CommandContext(t.Context(), "node", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	sum := 0
	for field := range strings.FieldsSeq(string(out)) {
		n, _ := strconv.Atoi(field)
		sum += n
		if n < 40 {
			t.Errorf("a client got only %d of 250 messages", n)
		}
	}
	t.Logf("%d of 250 messages: %s", sum, out)
	if sum < 225 || sum > 275 {
		t.Errorf("%d messages passed in 5 s, want 250 within 10 %%", sum)
	}

	w := gateways[0]
	var lines []string
	harness.Eventually(t, 10*time.Second, "the sockets are logged", func() bool {
		log, _ := os.ReadFile(filepath.Join(w.Dir, "access.log"))
		lines = strings.Split(strings.TrimSpace(string(log)), "\n")
		return len(lines) == 2
	})
	for _, line := range lines {
		if isPaused := strings.Contains(line, `"delayed_by":"messages"`); isPaused == strings.Contains(line, `"quiet"`) {
			t.Errorf("only the loud tenant should have paused: %s", line)
		}
	}
	w.Ctl(t, "refusals loud", 0, "messages", "enforce (stream paused)", "50 per 1s")
	if w.Metric("weir_limiter_stream_actions_total", `result="paused"`) == 0 {
		t.Error("the metrics show no pause")
	}
}

func TestPausedSocketKeepsItsMessagesUntilAReset(t *testing.T) {
	t.Parallel()
	received := make(chan int64, 1)
	server := harness.TunnelServer(t, func(_ net.Conn, r io.Reader) {
		n, _ := io.Copy(io.Discard, r)
		received <- n / int64(len(harness.Frame("x", true)))
	})
	f := func(limit string, leave func(net.Conn), want int64) {
		w := harness.StartGateways(t, 1, fmt.Sprintf(chatConfig, server, limit))[0]
		c := harness.OpenTunnel(t, w.Addr("web"), strings.Repeat(string(harness.Frame("x", true)), 12))
		harness.Eventually(t, 10*time.Second, "a pause", func() bool { return w.Metric("weir_limiter_stream_actions_total", "paused") > 0 })
		leave(c.C)
		select {
		case got := <-received:
			if got != want {
				t.Errorf("%s: the server got %d messages, want %d", limit, got, want)
			}
		case <-time.After(20 * time.Second):
			t.Errorf("%s: the server's side is still open", limit)
		}
	}
	f("limit: 5, window: 1s", func(c net.Conn) { c.Close() }, 12)
	f("limit: 1, window: 1m", harness.Reset, 1)
}

func TestLongPausedSocketsTakeBoundedMemory(t *testing.T) {
	need.Long(t)
	const sockets = 1000
	server := harness.TunnelServer(t, func(_ net.Conn, r io.Reader) { io.Copy(io.Discard, r) })
	config := strings.Replace(harness.PartnerListener, `"@web"`, `"@web", limits: {connections_per_ip: 2000}`, 1)
	config += fmt.Sprintf(chatConfig, server, "dimensions: [tenant], limit: 5, window: 1m")
	w := harness.Start(t, config, map[string]string{"node": "alone"})
	before := w.RSS()
	var all []net.Conn
	for i := range sockets {
		c := harness.Dial(t, w.Addr("web"))
		c.Send(strings.Replace(harness.UpgradeRequest, " HTTP/1.1", "?tenant="+strconv.Itoa(i)+" HTTP/1.1", 1))
		if r := c.Read(3*time.Second, false); r.Status != 101 {
			t.Fatalf("socket %d: %s", i, r.Line)
		}
		all = append(all, c.C)
	}
	messages := bytes.Repeat(harness.Frame(strings.Repeat("x", 120), true), 4000)
	push := func() (grown int64) {
		for _, c := range all {
			c.SetWriteDeadline(time.Now().Add(5 * time.Millisecond))
			c.Write(messages)
		}
		return w.RSS() - before
	}
	first, second := push(), push()
	if paused := w.Metric("weir_limiter_stream_actions_total", "paused"); paused < sockets {
		t.Fatalf("only %v sockets have paused", paused)
	}
	t.Logf("%d KiB for each paused socket, and %d KiB after twice the bytes", first/sockets>>10, second/sockets>>10)
	if second > sockets*150<<10 {
		t.Errorf("%d paused sockets take %d MiB, want 150 KiB each at most", sockets, second>>20)
	}
}
