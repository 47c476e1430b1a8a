package grpc

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	traces "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
)

type traceCollector struct {
	collector.UnimplementedTraceServiceServer
	batches atomic.Int64
}

func (c *traceCollector) Export(context.Context, *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
	c.batches.Add(1)
	return new(collector.ExportTraceServiceResponse), nil
}

// The exporter has its default settings, so it waits about 5 s before a retry.
func TestOTLPExporterDeliversEveryBatchThroughALimit(t *testing.T) {
	t.Parallel()
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	received := new(traceCollector)
	collector.RegisterTraceServiceServer(server, received)
	go server.Serve(ln)
	t.Cleanup(server.Stop)

	conn, _ := dialThrough(t, "", "policies: [{name: ingest, limit: 1, window: 1s}]", "", &peer{address: ln.Addr().String()})
	exporter := otlptracegrpc.NewClient(otlptracegrpc.WithGRPCConn(conn))
	if err := exporter.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	const batches = 3
	for i := range batches {
		if err := exporter.UploadTraces(t.Context(), []*traces.ResourceSpans{{}}); err != nil {
			t.Errorf("batch %d was dropped: %v", i, err)
		}
	}
	if got := received.batches.Load(); got != batches {
		t.Errorf("the collector got %d batches, want %d", got, batches)
	}
}
