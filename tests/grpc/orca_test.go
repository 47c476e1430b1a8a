package grpc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	testgrpc "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/orca"
	"google.golang.org/grpc/status"
)

const orcaGateway = `
node: {name: gateway, data_dir: ""}
admin: {address: "127.0.0.1:%[1]d"}
listeners: [{name: web, address: "127.0.0.1:%[2]d"}]
pools: [{name: calls, protocol: h2c, load_metric: "%[4]s", endpoints: [{address: "%[3]s"}]}]
routes: [{name: all, pool: calls}]
backpressure: {signals: {cpu: off, memory: off, endpoints: 80%%}, load_shedding: {}}
telemetry: {access_log: {output: "off"}}
`

// reportingServer reports its load with every call. grpc-go sends a report only if the handler asks for the call's recorder.
type reportingServer struct {
	testgrpc.UnimplementedTestServiceServer
}

func (reportingServer) EmptyCall(ctx context.Context, _ *testgrpc.Empty) (*testgrpc.Empty, error) {
	orca.CallMetricsRecorderFromContext(ctx).SetRequestCost("rows", 5000)
	return &testgrpc.Empty{}, nil
}

// UnaryCall fails at once, so its response is trailers-only.
func (reportingServer) UnaryCall(ctx context.Context, _ *testgrpc.SimpleRequest) (*testgrpc.SimpleResponse, error) {
	orca.CallMetricsRecorderFromContext(ctx)
	return nil, status.Error(codes.NotFound, "no such row")
}

func (reportingServer) StreamingOutputCall(_ *testgrpc.StreamingOutputCallRequest, s testgrpc.TestService_StreamingOutputCallServer) error {
	orca.CallMetricsRecorderFromContext(s.Context())
	return s.Send(&testgrpc.StreamingOutputCallResponse{})
}

// orcaRig is a gateway in front of a reportingServer.
type orcaRig struct {
	t      *testing.T
	load   orca.ServerMetricsRecorder
	client testgrpc.TestServiceClient
	admin  int
}

func newORCARig(t *testing.T, metric string) *orcaRig {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dir, ports := t.TempDir(), freePorts(t, 2)
	r := &orcaRig{t: t, load: orca.NewServerMetricsRecorder(), admin: ports[0]}
	s := grpc.NewServer(orca.CallMetricsServerOption(r.load))
	testgrpc.RegisterTestServiceServer(s, reportingServer{})
	go s.Serve(ln)
	t.Cleanup(s.Stop)

	conf := filepath.Join(dir, "weir.yaml")
	if err := os.WriteFile(conf, fmt.Appendf(nil, orcaGateway, ports[0], ports[1], ln.Addr(), metric), 0o600); err != nil {
		t.Fatal(err)
	}
	start(t, dir, conf)
	cc, err := grpc.NewClient(fmt.Sprintf("passthrough:127.0.0.1:%d", ports[1]), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cc.Close() })
	r.client = testgrpc.NewTestServiceClient(cc)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := r.client.EmptyCall(ctx, &testgrpc.Empty{}, grpc.WaitForReady(true)); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *orcaRig) unary() (trailers metadata.MD, err error) {
	_, err = r.client.EmptyCall(r.t.Context(), &testgrpc.Empty{}, grpc.Trailer(&trailers))
	return trailers, err
}

func (r *orcaRig) failing() (trailers metadata.MD, err error) {
	_, err = r.client.UnaryCall(r.t.Context(), &testgrpc.SimpleRequest{}, grpc.Trailer(&trailers))
	return trailers, err
}

func (r *orcaRig) stream() (metadata.MD, error) {
	s, err := r.client.StreamingOutputCall(r.t.Context(), &testgrpc.StreamingOutputCallRequest{})
	if err != nil {
		return nil, err
	}
	for err == nil {
		_, err = s.Recv()
	}
	if err == io.EOF {
		err = nil
	}
	return s.Trailer(), err
}

// reads reports whether the gateway's endpoints signal has that value.
func (r *orcaRig) reads(want float64) bool {
	resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/api/v1/backpressure", r.admin))
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	type signal struct {
		Value float64
		Known bool
	}
	var view struct {
		Load struct{ Signals map[string]signal }
	}
	if err := json.NewDecoder(resp.Body).Decode(&view); err != nil {
		r.t.Fatal(err)
	}
	return view.Load.Signals["endpoints"] == signal{want, true}
}

func (r *orcaRig) await(what string, ok func() bool) {
	r.t.Helper()
	for end := time.Now().Add(15 * time.Second); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			r.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func TestORCA(t *testing.T) {
	r := newORCARig(t, "")
	for _, c := range []struct {
		name string
		call func() (metadata.MD, error)
		code codes.Code
		cpu  float64
	}{
		{"a unary call", r.unary, codes.OK, 0.1},
		{"a trailers-only response", r.failing, codes.NotFound, 0.2},
		{"a stream", r.stream, codes.OK, 0.3},
		{"an idle server, whose report is empty,", r.failing, codes.NotFound, 0},
	} {
		r.load.SetCPUUtilization(c.cpu)
		r.await(c.name+" is read", func() bool {
			trailers, err := c.call()
			if status.Code(err) != c.code || trailers["endpoint-load-metrics-bin"] != nil {
				t.Fatalf("%s: the client got %v with trailers %v", c.name, err, trailers)
			}
			return r.reads(c.cpu)
		})
	}

	r.load.SetApplicationUtilization(1.2)
	r.await("calls are shed", func() bool {
		_, err := r.unary()
		return status.Code(err) == codes.Unavailable && strings.Contains(err.Error(), "overloaded")
	})
	r.load.SetApplicationUtilization(0.1)
	passed := 0
	r.await("shedding ends", func() bool {
		passed++
		if _, err := r.unary(); err != nil {
			passed = 0
		}
		return passed == 50
	})
}

func TestORCANamedUtilization(t *testing.T) {
	r := newORCARig(t, "utilization.db")
	r.load.SetCPUUtilization(1)
	r.load.SetNamedUtilization("db", 0.4)
	r.await("the named utilization is read", func() bool {
		_, err := r.unary()
		return err == nil && r.reads(0.4)
	})
}
