package grpc

import (
	"encoding/base64"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

const retryInfoType = "type.googleapis.com/google.rpc.RetryInfo"

// Field numbers of google.rpc.Status, google.protobuf.Any, google.rpc.RetryInfo and google.protobuf.Duration.
const (
	statusCode      = 1
	statusMessage   = 2
	statusDetails   = 3
	anyType         = 1
	anyValue        = 2
	retryDelay      = 1
	durationSeconds = 1
	durationNanos   = 2
)

// AppendRetryInfo appends the value of grpc-status-details-bin for a call that can be retried after delay.
// Clients read the code and the message from it too, so they must equal grpc-status and grpc-message. The message must be UTF-8.
func AppendRetryInfo(b []byte, code Code, message string, delay time.Duration) []byte {
	duration := appendNumber(make([]byte, 0, 24), durationSeconds, uint64(delay/time.Second))
	duration = appendNumber(duration, durationNanos, uint64(delay%time.Second))
	info := appendBytes(make([]byte, 0, 32), retryDelay, duration)

	detail := appendBytes(make([]byte, 0, 80), anyType, retryInfoType)
	detail = appendBytes(detail, anyValue, info)

	status := appendNumber(make([]byte, 0, 256), statusCode, uint64(code.Number()))
	status = appendBytes(status, statusMessage, message)
	status = appendBytes(status, statusDetails, detail)
	return base64.RawStdEncoding.AppendEncode(b, status)
}

func appendNumber(b []byte, field protowire.Number, n uint64) []byte {
	b = protowire.AppendTag(b, field, protowire.VarintType)
	return protowire.AppendVarint(b, n)
}

func appendBytes[T string | []byte](b []byte, field protowire.Number, value T) []byte {
	b = protowire.AppendTag(b, field, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(len(value)))
	return append(b, value...)
}
