package client

import (
	"weir/internal/net/grpcstream"
	"weir/internal/net/http1"
)

// This file adapts the default limits on a body's size and speed to gRPC streams. Limits that the file sets stay as they are.

// callState is what an exchange knows about a gRPC call. The upload owns all fields but mayReadSlowly.
type callState struct {
	maxMessage    int64 // limit on one request message, or 0
	messages      grpcstream.Scanner
	isScanned     bool
	mayReadSlowly bool
}

// callPause is the allowance of a gRPC client that has nothing to send, or is still working on the messages that it has read.
var callPause = allowance{bodyLimits: bodyLimits{timeout: grpcstream.MaxWait}}

// LimitEachMessage makes Next apply the default limits to each gRPC message, instead of the whole request body. read is the part of
// the body that has been read.
func (x *Exchange) LimitEachMessage(read []byte) {
	x.call.isScanned = true
	x.call.messages.Scan(read)
	if x.Listener.behavior.BodyPerMessage && (x.route == nil || x.route.Body == nil) {
		x.call.maxMessage = x.body.Max
		x.body.Max = 0
	}
}

// AllowSlowReading lifts the default limits on how slowly the client reads a gRPC response. Call it before the response begins.
func (x *Exchange) AllowSlowReading() { x.call.mayReadSlowly = true }

// scanMessages returns a piece of the request body, unless a message is too long.
func (x *Exchange) scanMessages(piece []byte) ([]byte, error) {
	c := &x.call
	c.messages.Scan(piece)
	if c.maxMessage > 0 && c.messages.Longest() > c.maxMessage {
		x.body.Max = c.maxMessage // Fault names this limit.
		return nil, http1.BodyTooLarge
	}
	return piece, nil
}

// mayPause reports whether the next wait for the request body is a pause between two gRPC messages that callPause covers.
func (x *Exchange) mayPause() bool {
	return x.call.isScanned && !x.call.messages.InMessage() && x.hasDefaultSpeed()
}

// downloadAllowance returns the allowance of a streamed response.
func (x *Exchange) downloadAllowance() allowance {
	if x.call.mayReadSlowly && x.hasDefaultSpeed() {
		return callPause
	}
	return x.slowest().forDownload(x.ch.Final)
}

// hasDefaultSpeed reports whether the file sets no limit on slow clients for this request.
func (x *Exchange) hasDefaultSpeed() bool {
	l := x.slowest()
	hasDefaultRate := x.Listener.behavior.CallsMayPause && (x.route == nil || x.route.BodyMinRate == nil)
	if l.minRate > 0 && !hasDefaultRate {
		return false
	}
	return l.grace == 0 && l.timeout == 0
}
