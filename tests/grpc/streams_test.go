package grpc

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	testgrpc "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
)

// upload sends n messages of a size in one client stream, with a pause after each.
func upload(ctx context.Context, c testgrpc.TestServiceClient, n, size int, pause time.Duration) error {
	s, err := c.StreamingInputCall(ctx)
	if err != nil {
		return err
	}
	message := &testgrpc.StreamingInputCallRequest{Payload: &testgrpc.Payload{Body: make([]byte, size)}}
	for ; n > 0 && s.Send(message) == nil; n-- {
		time.Sleep(pause)
	}
	_, err = s.CloseAndRecv()
	return err
}

// download asks for a message of 1 MiB after each of the delays, and begins to read after a pause.
func download(ctx context.Context, c testgrpc.TestServiceClient, pause time.Duration, delays ...time.Duration) error {
	var r testgrpc.StreamingOutputCallRequest
	for _, d := range delays {
		r.ResponseParameters = append(r.ResponseParameters, &testgrpc.ResponseParameters{Size: 1 << 20, IntervalUs: int32(d.Microseconds())})
	}
	s, err := c.StreamingOutputCall(ctx, &r)
	time.Sleep(pause)
	for err == nil {
		_, err = s.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func TestBodyLimitAppliesToEachMessage(t *testing.T) {
	c := testgrpc.NewTestServiceClient(calls(t, grpc.MaxRecvMsgSize(32<<20)))
	if err := upload(t.Context(), c, 24, 1<<20, 0); err != nil {
		t.Errorf("24 messages of 1 MiB: %v", err)
	}
	err := upload(t.Context(), c, 1, 11<<20, 0)
	if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "10MiB") {
		t.Errorf("a message of 11 MiB: %v", err)
	}
}

func TestStreamsLeaveRoomForUnaryCalls(t *testing.T) {
	for name, isAnswered := range map[string]bool{"answered": true, "before the headers": false} {
		t.Run(name, func(t *testing.T) {
			var open atomic.Int32
			first := calls(t, grpc.StreamInterceptor(func(server any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
				open.Add(1)
				return next(server, s)
			}))
			for batch := range int32(11) {
				cc, err := grpc.NewClient(first.Target(), grpc.WithTransportCredentials(insecure.NewCredentials()))
				if err != nil {
					t.Fatal(err)
				}
				defer cc.Close()
				c := testgrpc.NewTestServiceClient(cc)
				for range 100 {
					if isAnswered {
						messages := []*testgrpc.ResponseParameters{{Size: 1}, {IntervalUs: 600e6}}
						_, err = c.StreamingOutputCall(t.Context(), &testgrpc.StreamingOutputCallRequest{ResponseParameters: messages})
					} else {
						_, err = c.FullDuplexCall(t.Context())
					}
					if err != nil {
						t.Fatal(err)
					}
				}
				until(t, "the streams are open", func() bool { return open.Load() == 100*(batch+1) })
			}
			if _, err := testgrpc.NewTestServiceClient(first).EmptyCall(t.Context(), &testgrpc.Empty{}); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestLongCalls outlasts each default timeout, which takes over two minutes.
func TestLongCalls(t *testing.T) {
	if os.Getenv("TEST_LONG") == "" {
		t.Attr("target", "test-long")
		t.Skip("set TEST_LONG=1")
	}
	c := testgrpc.NewTestServiceClient(calls(t))
	limited, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var all sync.WaitGroup
	for name, call := range map[string]func() error{
		"late headers":           func() error { return download(limited, c, 0, 70*time.Second) },
		"silent server":          func() error { return download(t.Context(), c, 0, 0, 100*time.Second) },
		"slow reader":            func() error { return download(t.Context(), c, 100*time.Second, make([]time.Duration, 40)...) },
		"silent client":          func() error { return upload(t.Context(), c, 1, 10, 70*time.Second) },
		"sparse messages":        func() error { return upload(t.Context(), c, 125, 1, time.Second) },
		"upload with a deadline": func() error { return upload(limited, c, 40, 10, time.Second) },
	} {
		all.Go(func() {
			if err := call(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	all.Wait()
}
