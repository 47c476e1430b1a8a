package grpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	testgrpc "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
)

// rollout is a gateway whose pool can be edited.
type rollout struct {
	t         *testing.T
	dir, head string // head is the part of the file that stays
	admin     string
	process   *os.Process
	conn      *grpc.ClientConn
}

func startRollout(t *testing.T, shutdownTimeout string, server *peer) *rollout {
	ports := freePorts(t, 2)
	r := &rollout{t: t, dir: t.TempDir(), admin: fmt.Sprintf("http://127.0.0.1:%d", ports[0])}
	r.head = fmt.Sprintf(`
node: {name: gateway, data_dir: ""}
admin: {address: "127.0.0.1:%d"}
listeners: [{name: web, address: "127.0.0.1:%d"}]
telemetry: {access_log: {output: access.log}}
shutdown_timeout: %s
`, ports[0], ports[1], shutdownTimeout)
	r.process = start(t, r.dir, r.write("first", server))
	var err error
	r.conn, err = grpc.NewClient(fmt.Sprintf("passthrough:127.0.0.1:%d", ports[1]), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.conn.Close() })
	until(t, "the gateway is ready", func() bool {
		resp, err := http.Get(r.admin + "/readyz")
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	})
	return r
}

// write gives the file one pool and one route, both with that name, and returns its path.
func (r *rollout) write(name string, server *peer) string {
	path := filepath.Join(r.dir, "weir.yaml")
	text := r.head + fmt.Sprintf("pools: [{name: %s, protocol: h2c, endpoints: [{address: %q}]}]\n", name, server.address)
	route := "all"
	if name == "renamed" {
		route = name
	}
	text += fmt.Sprintf("routes: [{name: %s, pool: %s}]\n", route, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
	return path
}

func (r *rollout) reload(name string, server *peer) {
	r.write(name, server)
	r.process.Signal(syscall.SIGHUP)
	until(r.t, "the reload", func() bool { return strings.Contains(get(r.t, r.admin+"/metrics"), `pool="`+name+`"`) })
}

// background runs a call, and returns a function that waits for its result.
func background(call func() error) (result func() error) {
	done := make(chan error, 1)
	go func() { done <- call() }()
	return func() error {
		select {
		case err := <-done:
			return err
		case <-time.After(20 * time.Second):
			return errors.New("the stream is still open")
		}
	}
}

// watch opens a health watch, which is silent after its first message.
func (r *rollout) watch(ctx context.Context) (result func() error) {
	s, err := healthpb.NewHealthClient(r.conn).Watch(ctx, &healthpb.HealthCheckRequest{})
	if err == nil {
		_, err = s.Recv()
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return background(func() error {
		_, err := s.Recv()
		return err
	})
}

// unanswered opens a bidirectional stream on which neither side sends anything, not even response headers.
func (r *rollout) unanswered() (result func() error) {
	s, err := testgrpc.NewTestServiceClient(r.conn).FullDuplexCall(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	return background(func() error {
		_, err := s.Recv()
		return err
	})
}

// chat exchanges messages of several frames for a time, and then ends its stream.
func (r *rollout) chat(ctx context.Context, length time.Duration) (result func() error) {
	s, err := testgrpc.NewTestServiceClient(r.conn).FullDuplexCall(ctx)
	if err != nil {
		r.t.Fatal(err)
	}
	exchange := func() error {
		s.Send(&testgrpc.StreamingOutputCallRequest{Payload: &testgrpc.Payload{Body: make([]byte, 100_000)}}) // Recv has the status.
		_, err := s.Recv()
		return err
	}
	if err := exchange(); err != nil {
		r.t.Fatal(err)
	}
	return background(func() error {
		for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			if err := exchange(); err != nil {
				return err
			}
		}
		s.CloseSend()
		if _, err := s.Recv(); !errors.Is(err, io.EOF) {
			return err
		}
		return nil
	})
}

// expectEnd checks a stream's status, and the end of its message.
func expectEnd(t *testing.T, what string, result func() error, code codes.Code, reason string) {
	t.Helper()
	err := result()
	if s := status.Convert(err); s.Code() != code || !strings.HasSuffix(s.Message(), reason) {
		t.Errorf("%s ended with %v, want %v %q", what, err, code, reason)
	}
}

func withDeadline(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func TestRemovedServerLosesItsStreams(t *testing.T) {
	t.Parallel()
	r := startRollout(t, "1s", serve(t))
	unanswered, watch := r.unanswered(), r.watch(t.Context())
	endless, bounded := r.chat(t.Context(), time.Hour), r.chat(withDeadline(t, time.Minute), 4*time.Second)
	r.reload("second", serve(t))
	fresh := r.chat(t.Context(), 3*time.Second)
	expectEnd(t, "the watch", watch, codes.Unavailable, "configuration changed")
	expectEnd(t, "the stream without headers", unanswered, codes.Unavailable, "configuration changed")
	expectEnd(t, "the busy stream", endless, codes.Unavailable, "configuration changed")
	expectEnd(t, "the stream with a deadline", bounded, codes.OK, "")
	expectEnd(t, "the stream to the new server", fresh, codes.OK, "")

	until(t, "the log has the three endings", func() bool {
		log, _ := os.ReadFile(filepath.Join(r.dir, "access.log"))
		return strings.Count(string(log), `"ended":"removed"`) == 3
	})
	for line := range strings.Lines(get(t, r.admin+"/metrics")) {
		countsErrors := strings.HasPrefix(line, "weir_refusals") || strings.HasPrefix(line, "weir_http_failures")
		if countsErrors && !strings.HasSuffix(line, " 0\n") {
			t.Errorf("an ending counts as an error: %s", line)
		}
	}
}

func TestStreamsOutliveRenamesAndBriefRemovals(t *testing.T) {
	t.Parallel()
	server := serve(t)
	r := startRollout(t, "3s", server)
	chat := r.chat(t.Context(), 7*time.Second)
	r.reload("mistake", serve(t))
	r.reload("restored", server)
	r.reload("renamed", server)
	expectEnd(t, "the stream", chat, codes.OK, "")
}

func TestShutdownEndsSilentStreams(t *testing.T) {
	t.Parallel()
	r := startRollout(t, "1m", serve(t))
	unanswered, watch := r.unanswered(), r.watch(t.Context())
	bounded, busy := r.watch(withDeadline(t, 7*time.Second)), r.chat(t.Context(), 7*time.Second)
	r.process.Signal(syscall.SIGTERM)
	expectEnd(t, "the watch", watch, codes.Unavailable, "going away")
	expectEnd(t, "the stream without headers", unanswered, codes.Unavailable, "going away")
	expectEnd(t, "the watch with a deadline", bounded, codes.DeadlineExceeded, "")
	expectEnd(t, "the busy stream", busy, codes.OK, "")
}

// The exit code must be 0 too, which start checks.
func TestShutdownEndsBusyStreamsLast(t *testing.T) {
	t.Parallel()
	r := startRollout(t, "4s", serve(t))
	busy := r.chat(t.Context(), time.Hour)
	began := time.Now()
	r.process.Signal(syscall.SIGTERM)
	expectEnd(t, "the busy stream", busy, codes.Unavailable, "going away")
	if took := time.Since(began); took < 3*time.Second {
		t.Errorf("it ended after %v, want 3 s or more", took)
	}
}
