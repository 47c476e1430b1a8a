package relay

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"weir/gateway/client"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/relay/spool"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/telemetry"
	"weir/tls"
)

func TestBuffer(t *testing.T) {
	const yaml = "listeners: [{name: web, address: '127.0.0.1:0'}]\nroutes: [{name: r, body: 1MiB, respond: {status: 200}}]"
	conf, err := config.Parse("test.yaml", []byte(yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	const budget = 200_000
	var disk spool.Disk
	disk.Configure(budget, []string{t.TempDir()})
	f := func(rest string, reason verdict.Reason, length, onDisk int64) {
		t.Helper()
		near, far := net.Pipe()
		hub, served := telemetry.NewHub(), false
		s := client.New(client.Options{Hub: hub, Log: slog.New(slog.DiscardHandler), Serve: func(c *client.Exchange) {
			defer far.Close()
			served = true
			r := Relay{Client: c}
			r.Visit, r.Bill = new(pool.Visit), new(policy.Bill)
			r.Request = &request.Request{Facts: request.Facts{Head: c.Head}}
			r.Use(&Route{Conf: &conf.Routes[0]})
			defer r.Reset(mono.Now())
			r.Prepare()
			v := r.Buffer(&disk)
			if v.Reason != reason || disk.Used() != onDisk || r.Replayable() == v.Refuses() {
				t.Errorf("%.60q: %v with %d bytes on disk, replayable: %v", rest, v, disk.Used(), r.Replayable())
			}
			if v.Refuses() {
				return
			}
			r.Buffer(&disk) // A fallback pool buffers again.
			if c.Head.Chunked || c.Head.Length != length || disk.Used() != onDisk {
				t.Errorf("%.60q: the length is %d, chunked: %v", rest, c.Head.Length, c.Head.Chunked)
			}
		}})
		s.SetListeners(client.Compile(conf, hub))
		go io.WriteString(far, "POST / HTTP/1.1\r\nHost: a\r\n"+rest)
		s.ServeConn(&tls.Conn{Conn: near}, "web")
		if !served || disk.Used() != 0 {
			t.Errorf("%.60q: served: %v, %d bytes are left on disk", rest, served, disk.Used())
		}
	}
	const chunked, end = "Transfer-Encoding: chunked\r\n\r\n", "0\r\n\r\n"
	chunk := func(n int) string { return fmt.Sprintf("%x\r\n%s\r\n", n, strings.Repeat("x", n)) }
	sized := func(n int) string { return fmt.Sprintf("Content-Length: %d\r\n\r\n%s", n, strings.Repeat("x", n)) }
	f(chunked+end, verdict.Pass, 0, 0)
	f(chunked+chunk(3)+"0\r\nChecksum: 1\r\n\r\n", verdict.Pass, 3, 0)
	for _, n := range []int{1, SmallBody + 1, bufferedInMemory, bufferedInMemory + 1, budget} {
		onDisk := 0
		if n > bufferedInMemory {
			onDisk = n
		}
		f(sized(n), verdict.Pass, int64(n), int64(onDisk))
		f(chunked+chunk(n)+end, verdict.Pass, int64(n), int64(onDisk))
	}
	f(sized(budget+1), verdict.TooLarge, 0, 0)
	f(chunked+chunk(budget+1)+end, verdict.TooLarge, 0, 0)
	f(chunked+chunk(100_000)+"x\r\n", verdict.BadRequest, 0, 0)
}

func TestBuffers(t *testing.T) {
	const plain, call = "Content-Length: 1\r\n", "Content-Length: 1\r\nContent-Type: application/grpc\r\n"
	f := func(want bool, p config.Pool, own *bool, fields string, isUpgrade bool) {
		t.Helper()
		r := Relay{transfer: transfer{route: &Route{Conf: &config.Route{BufferRequests: own}}}}
		r.Request, _ = request.Parse(new(request.Rules), new(tls.Conn), "POST / HTTP/1.1\r\nHost: a\r\n"+fields+"\r\n")
		r.Bill = new(policy.Bill)
		r.Request.Bodiless = fields == ""
		r.Request.Upgrade = isUpgrade
		if got := r.Buffers(&p); got != want {
			t.Errorf("%q to a pool with %s: %v", fields, p.Protocol, got)
		}
	}
	on := config.Pool{Protocol: "h2c", BufferRequests: true}
	f(false, config.Pool{}, nil, plain, false)
	f(true, config.Pool{}, new(true), plain, false)
	f(true, on, nil, plain, false)
	f(false, on, new(false), plain, false)
	f(false, on, nil, "", false)
	f(false, on, nil, plain, true)
	f(false, on, nil, call, false)
	f(true, config.Pool{Protocol: "http1", BufferRequests: true}, nil, call, false)
}
