package grpc

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	testgrpc "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const chatGateway = `
node: {name: gateway%d, data_dir: ""}
admin: {address: "127.0.0.1:%d"}
listeners: [{name: web, address: "127.0.0.1:%d"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
pools: [{name: chat, protocol: h2c, endpoints: [{address: %q}]}]
routes: [{name: chat, pool: chat, stream: {idle_timeout: %s}}]
telemetry: {access_log: {output: access.log}}
policies: [{name: messages, dimensions: [tenant], cost: 0, %s}]
`

type chatFleet struct {
	clients []testgrpc.TestServiceClient
	admins  []string
	dir     string // of the first gateway
}

func startChatFleet(t *testing.T, n int, idleTimeout, policy, rest string) (f chatFleet) {
	server, ports := serve(t), freePorts(t, 3*n)
	for i := range n {
		dir := t.TempDir()
		text := fmt.Sprintf(chatGateway, i, ports[i], ports[n+i], server.address, idleTimeout, policy) + rest
		if n > 1 {
			text += clusterAt(ports[2*n+i], ports[2*n:]...)
		}
		conf := filepath.Join(dir, "weir.yaml")
		if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		start(t, dir, conf)
		cc, err := grpc.NewClient(fmt.Sprintf("passthrough:127.0.0.1:%d", ports[n+i]), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cc.Close() })
		f.clients = append(f.clients, testgrpc.NewTestServiceClient(cc))
		f.admins = append(f.admins, fmt.Sprintf("http://127.0.0.1:%d", ports[i]))
		if i == 0 {
			f.dir = dir
		}
	}
	for _, admin := range f.admins {
		until(t, "the fleet is ready", func() bool {
			resp, err := http.Get(admin + "/readyz")
			if err != nil {
				return false
			}
			resp.Body.Close()
			isWhole := n == 1 || strings.Contains(get(t, admin+"/metrics"), fmt.Sprintf(`weir_cluster_members{state="alive"} %d`, n))
			return resp.StatusCode == http.StatusOK && isWhole
		})
	}
	return f
}

type chatStream = grpc.BidiStreamingClient[testgrpc.StreamingOutputCallRequest, testgrpc.StreamingOutputCallResponse]

func openChat(ctx context.Context, t *testing.T, c testgrpc.TestServiceClient, tenant string) chatStream {
	s, err := c.FullDuplexCall(metadata.AppendToOutgoingContext(ctx, "x-tenant", tenant))
	if err == nil {
		err = say(s, 0)
	}
	if err == nil {
		_, err = s.Recv()
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func say(s chatStream, number int) error {
	return s.Send(&testgrpc.StreamingOutputCallRequest{Payload: &testgrpc.Payload{Body: []byte(strconv.Itoa(number))}})
}

// flood sends numbered messages as fast as it can, and returns when each echo arrived, and how the stream ended.
func flood(t *testing.T, s chatStream) (echoes []time.Time, err error) {
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() {
		for i := 1; say(s, i) == nil; i++ {
		}
	})
	for {
		echo, err := s.Recv()
		if err != nil {
			return echoes, err
		}
		echoes = append(echoes, time.Now())
		if got, want := string(echo.Payload.Body), strconv.Itoa(len(echoes)); got != want {
			t.Errorf("wrong count: got the echo of message %s, want %s", got, want)
		}
	}
}

func TestStreamsOfAFleetShareTheirRate(t *testing.T) {
	t.Parallel()
	const rate, measured = 100, 4 * time.Second
	f := func(policy string, needsRedis bool) {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			var redis string
			if needsRedis {
				redis = startRedis(t)
			}
			fleet := startChatFleet(t, 3, "1m", fmt.Sprintf("limit: %d, window: 1s, %s", rate, policy), redis)
			time.Sleep(2 * time.Second) // The keys get their owners.
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var streams []chatStream
			for i := range 6 {
				streams = append(streams, openChat(ctx, t, fleet.clients[i%3], "loud"))
			}
			from := time.Now().Add(time.Second) // The burst is over by then.
			counts := make([]int, len(streams))
			var all sync.WaitGroup
			for i, s := range streams {
				all.Go(func() {
					echoes, err := flood(t, s)
					if status.Code(err) != codes.Canceled {
						t.Errorf("stream %d ended with %v", i, err)
					}
					for _, at := range echoes {
						if at.After(from) && at.Sub(from) <= measured {
							counts[i]++
						}
					}
				})
			}

			// The quiet tenant shares a connection with two paused streams.
			quiet := openChat(ctx, t, fleet.clients[0], "quiet")
			for time.Since(from) < measured {
				if err := say(quiet, 0); err != nil {
					t.Fatal(err)
				}
				if _, err := quiet.Recv(); err != nil {
					t.Fatal(err)
				}
				time.Sleep(100 * time.Millisecond)
			}
			if err := quiet.CloseSend(); err != nil {
				t.Fatal(err)
			}
			cancel()
			all.Wait()

			sum, want := 0, rate*int(measured.Seconds())
			for _, n := range counts {
				sum += n
			}
			t.Logf("%d of %d messages: %v", sum, want, counts)
			if sum < want*9/10 || sum > want*11/10 {
				t.Errorf("%d messages passed, want %d within 10 %%", sum, want)
			}
			for i, n := range counts {
				if n < want/len(counts)/4 {
					t.Errorf("stream %d got only %d messages: %v", i, n, counts)
				}
			}
			for _, line := range fleet.awaitLog(t, 3) {
				if isPaused := strings.Contains(line, `"message_pauses"`); isPaused == strings.Contains(line, `"quiet"`) {
					t.Errorf("only the loud tenant should have paused: %s", line)
				}
			}
		})
	}
	f("settle: request.messages", false)
	f("settle: response.messages", false)
	f("settle: request.messages, algorithm: fixed_window", false)
	f("settle: request.messages, scope: strict", true)
	if os.Getenv("TEST_LONG") != "" {
		f("settle: request.messages, algorithm: sliding_window", false)
		f("settle: request.messages, sharing: approximate", false)
		f("settle: request.messages, action: queue, max_wait: 5s", false)
		f("settle: request.messages, scope: strict, algorithm: sliding_window", true)
	}
}

func (f chatFleet) awaitLog(t *testing.T, n int) (lines []string) {
	until(t, "the streams are logged", func() bool {
		log, _ := os.ReadFile(filepath.Join(f.dir, "access.log"))
		lines = strings.FieldsFunc(string(log), func(r rune) bool { return r == '\n' })
		return len(lines) == n
	})
	return lines
}

func TestQuotaEndsAStream(t *testing.T) {
	t.Parallel()
	fleet := startChatFleet(t, 1, "1m", "algorithm: quota, limit: 50, window: never, settle: request.messages", "")
	echoes, err := flood(t, openChat(t.Context(), t, fleet.clients[0], "loud"))
	if len(echoes) != 49 || status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "policy messages") {
		t.Errorf("got %d more echoes and %v, want 49 and RESOURCE_EXHAUSTED with the policy", len(echoes), err)
	}
	line := fleet.awaitLog(t, 1)[0]
	for _, want := range []string{`"grpc_status":8`, `"ended":"limited"`, `"policy":"messages"`, `"cost":50`} {
		if !strings.Contains(line, want) {
			t.Errorf("the log lacks %s: %s", want, line)
		}
	}
	if want := `weir_limiter_stream_actions_total{policy="messages",result="closed"} 1`; !strings.Contains(get(t, fleet.admins[0]+"/metrics"), want) {
		t.Errorf("the metrics lack %s", want)
	}
}

func TestPauseIsNoIdleness(t *testing.T) {
	t.Parallel()
	fleet := startChatFleet(t, 1, "1s", "limit: 1, window: 2s, settle: request.messages", "")
	s := openChat(t.Context(), t, fleet.clients[0], "loud")
	if err := say(s, 1); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Recv(); err != nil {
		t.Fatalf("a pause that is longer than idle_timeout: %v", err)
	}
	if _, err := s.Recv(); err == nil {
		t.Error("the stream has no idle timeout after its pause")
	}
}
