package grpc

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	testgrpc "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
)

const chainGateway = `
node: {name: gateway, data_dir: ""}
admin: {address: "127.0.0.1:%d"}
listeners: [{name: web, address: "127.0.0.1:%d"}, {name: inner, address: "127.0.0.1:%d"}]
service_calls: {listeners: [inner]}
pools: [{name: calls, protocol: h2c, endpoints: [{address: "%s"}]}]
routes:
  - {name: outer, match: {path: /grpc.testing.TestService/UnaryCall}, pool: calls, priority: high}
  - {name: inner, pool: calls}
telemetry: {access_log: {output: "off"}}
`

// chainServer answers UnaryCall with the priority that a second call has got.
type chainServer struct {
	testgrpc.UnimplementedTestServiceServer
	inner testgrpc.TestServiceClient
}

func (s *chainServer) UnaryCall(ctx context.Context, r *testgrpc.SimpleRequest) (*testgrpc.SimpleResponse, error) {
	passedOn := metadata.MD{"baggage": metadata.ValueFromIncomingContext(ctx, "baggage")}
	return s.inner.CacheableUnaryCall(metadata.NewOutgoingContext(ctx, passedOn), r)
}

func (*chainServer) CacheableUnaryCall(ctx context.Context, _ *testgrpc.SimpleRequest) (*testgrpc.SimpleResponse, error) {
	return &testgrpc.SimpleResponse{Username: strings.Join(metadata.ValueFromIncomingContext(ctx, "weir-priority"), ",")}, nil
}

func TestCallInheritsThePriority(t *testing.T) {
	dir, ports := t.TempDir(), freePorts(t, 3)
	connect := func(port int) testgrpc.TestServiceClient {
		cc, err := grpc.NewClient(fmt.Sprintf("passthrough:127.0.0.1:%d", port), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cc.Close() })
		return testgrpc.NewTestServiceClient(cc)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	conf := filepath.Join(dir, "weir.yaml")
	if err := os.WriteFile(conf, fmt.Appendf(nil, chainGateway, ports[0], ports[1], ports[2], ln.Addr()), 0o600); err != nil {
		t.Fatal(err)
	}
	start(t, dir, conf)
	s := grpc.NewServer()
	testgrpc.RegisterTestServiceServer(s, &chainServer{inner: connect(ports[2])})
	go s.Serve(ln)
	t.Cleanup(s.Stop)

	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	got, err := connect(ports[1]).UnaryCall(ctx, &testgrpc.SimpleRequest{}, grpc.WaitForReady(true))
	if err != nil || got.Username != "high" {
		t.Errorf("the second call has the priority %q (%v), want high", got.GetUsername(), err)
	}
}
