package tunnel

import (
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"weir/gateway/pace"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/telemetry"
)

// open runs a tunnel between pipes, and returns their far ends.
func open(r *Registry, o Options) (client, endpoint net.Conn, result chan Result) {
	a, client := net.Pipe()
	b, endpoint := net.Pipe()
	o.Client, o.Endpoint, o.KillClient = &conn.Conn{Conn: a}, &conn.Conn{Conn: b}, func() { a.Close() }
	o.Upload, o.Download, o.Stats, o.Began = new(pace.Body), new(pace.Body), new(telemetry.Lasting), mono.Now()
	result = make(chan Result, 1)
	go func() { result <- r.Run(o) }()
	return client, endpoint, result
}

func TestCloseWaitsForTheFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Registry
		var reported int64
		client, endpoint, result := open(&r, Options{WebSocket: true, FromEndpoint: []byte("\x81\x04ab"),
			OnBytes: func(_, out int64) { reported = out }})
		synctest.Wait()
		r.Drain(0)
		go io.Copy(io.Discard, endpoint)
		time.AfterFunc(time.Second, func() { io.WriteString(endpoint, "cd\x81\x01x") })
		if got, _ := io.ReadAll(client); string(got) != "\x81\x04abcd\x88\x0c\x03\xe9going away" {
			t.Errorf("%q", got)
		}
		if got := <-result; got != (Result{BytesOut: 6, MessagesOut: 1, CloseCode: 1001, Ended: Shutdown}) || reported != 6 {
			t.Errorf("%+v, %d reported", got, reported)
		}
		if n, _ := r.Counts(); n != 0 {
			t.Errorf("%d open", n)
		}
	})
}

// failedHalfClose is a connection whose CloseWrite fails.
type failedHalfClose struct {
	net.Conn
	err error
}

func (c failedHalfClose) CloseWrite() error { return c.err }

// silentClient is a connection whose peer has nothing more to send.
type silentClient struct{ net.Conn }

func (silentClient) Read([]byte) (int, error) { return 0, io.EOF }

func TestFailedHalfClose(t *testing.T) {
	f := func(err error, want string) {
		synctest.Test(t, func(t *testing.T) {
			a, client := net.Pipe()
			b, endpoint := net.Pipe()
			o := Options{Client: &conn.Conn{Conn: silentClient{a}}, Endpoint: &conn.Conn{Conn: failedHalfClose{b, err}},
				KillClient: func() { a.Close() }, Upload: new(pace.Body), Download: new(pace.Body), Stats: new(telemetry.Lasting)}
			go new(Registry).Run(o)
			synctest.Wait()
			go func() {
				io.WriteString(endpoint, "last words")
				endpoint.Close()
			}()
			if got, _ := io.ReadAll(client); string(got) != want {
				t.Errorf("after %v the client got %q, want %q", err, got, want)
			}
		})
	}
	f(net.ErrClosed, "last words")
	f(os.ErrDeadlineExceeded, "")
}

func TestTimeouts(t *testing.T) {
	f := func(o Options, want Ending, after time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			client, endpoint, result := open(new(Registry), o)
			go io.Copy(io.Discard, endpoint)
			go io.Copy(io.Discard, client)
			time.Sleep(time.Second)
			io.WriteString(endpoint, "\x81\x00")
			if got := <-result; got.Ended != want || time.Since(began) != after {
				t.Errorf("%v after %v, want %v after %v", got.Ended, time.Since(began), want, after)
			}
		})
	}
	f(Options{Idle: time.Minute, Lifetime: time.Hour}, Idle, 61*time.Second)
	f(Options{Idle: time.Minute, Lifetime: time.Minute}, Lifetime, time.Minute)
	f(Options{Lifetime: time.Minute, WebSocket: true}, Lifetime, time.Minute+closeWait)
}

func TestFarewellIsSpread(t *testing.T) {
	for n, spread := range map[int]time.Duration{500: time.Second, 5000: 1500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var r Registry
			nc, _ := net.Pipe()
			c, stats, now := &conn.Conn{Conn: nc}, new(telemetry.Lasting), mono.Now()
			stays := r.StartFeed(Place{Route: "stays"}, c, stats, now, 0)
			all := make([]*Feed, n)
			for i := range all {
				all[i] = r.StartFeed(Place{}, c, stats, now, 0)
			}
			r.Farewell(func(p Place) bool { return p.Route == "" }, 10*time.Second, Reload)
			slices.SortFunc(all, func(a, b *Feed) int { return int(a.leaveAt - b.leaveAt) })
			first, last := all[0].leaveAt.Sub(now), all[n-1].leaveAt.Sub(now)
			const from = 7500 * time.Millisecond
			if first < from || last > from+spread || last-first < spread*9/10 {
				t.Errorf("%d feeds end from %v to %v", n, first, last)
			}
			if _, err := c.Read(make([]byte, 1)); all[0].Ended(err) != Reload || stays.Ended(err) != NotEnded {
				t.Errorf("wrong endings after %v", err)
			}
		})
	}
}

func TestEvents(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := ""
		for range rapid.IntRange(0, 12).Draw(t, "parts") {
			text += rapid.SampledFrom([]string{"a", "data: b", "\n", "\r\n", "\r", "\n\n", "\r\n\r\n"}).Draw(t, "part")
		}
		plain := strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
		want, lines := int64(0), strings.Split(plain, "\n")
		for i := 1; i < len(lines)-1; i++ {
			if lines[i] == "" && lines[i-1] != "" {
				want++
			}
		}
		f := Feed{stats: new(telemetry.Lasting)}
		got := int64(0)
		for at := 0; at < len(text); {
			n := rapid.IntRange(1, len(text)-at).Draw(t, "piece")
			got += f.Count([]byte(text[at : at+n]))
			at += n
		}
		if got != want || f.stats.Out.Bytes.Value() != uint64(len(text)) || f.stats.Out.Messages.Value() != uint64(want) {
			t.Errorf("%q: %d events, want %d", text, got, want)
		}
	})
}
