package grpc

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/proto"
)

func TestRetryInfoIsReadByTheGeneratedTypes(t *testing.T) {
	f := func(code Code, message string, delay time.Duration) {
		t.Helper()
		value := AppendRetryInfo([]byte("x"), code, message, delay)
		raw, err := base64.RawStdEncoding.DecodeString(string(value[1:]))
		if err != nil {
			t.Fatalf("%q is not base64: %v", value, err)
		}
		var got status.Status
		if err := proto.Unmarshal(raw, &got); err != nil || len(got.GetDetails()) != 1 {
			t.Fatalf("the status is %v, %v; want one detail", &got, err)
		}
		var info errdetails.RetryInfo
		if err := got.GetDetails()[0].UnmarshalTo(&info); err != nil || info.GetRetryDelay().AsDuration() != delay {
			t.Errorf("the detail is %v, %v; want a delay of %v", &info, err, delay)
		}
		if int(got.GetCode()) != code.Number() || got.GetMessage() != message {
			t.Errorf("the status is %v, want code %d and message %q", &got, code.Number(), message)
		}
	}
	f(ResourceExhausted, "Quota exceeded", 1250*time.Millisecond)
	f(ResourceExhausted, "", 0)
	f(Unavailable, strings.Repeat("größer ", 100), 365*24*time.Hour)
}
