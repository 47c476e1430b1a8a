// Package rpc makes typed calls between gateways. The cluster carries the bytes, and limits their size.
//
// Gateways of different versions call each other, so a released method keeps its topic and its codecs.
package rpc

import (
	"context"
	"errors"
	"sync"
)

// ErrNoHandler is the error of a call that the other gateway does not serve, for instance because it is older.
var ErrNoHandler = errors.New("the gateway is not configured for this feature")

// Method is a topic with the encodings of its request Q and its response A.
type Method[Q, A any] struct {
	Topic    string
	Request  Codec[Q]
	Response Codec[A]
}

// Server receives calls.
type Server interface {
	Handle(topic string, h func(context.Context, []byte) ([]byte, error))
}

// Caller calls one gateway.
type Caller interface {
	Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error)
}

// RawReply is one gateway's encoded response, such as a fleet.Reply.
type RawReply = struct {
	Node string
	Body []byte
	Err  error
}

// Broadcaster calls all other gateways.
type Broadcaster[R ~RawReply] interface {
	AskAll(ctx context.Context, topic string, body []byte) []R
}

// Reply is one gateway's response. Value is zero if Err is set.
type Reply[A any] struct {
	Node  string
	Value A
	Err   error
}

// Serve makes handle respond to calls of m. A request that cannot be decoded fails without reaching handle.
func Serve[Q, A any](s Server, m Method[Q, A], handle func(context.Context, Q) (A, error)) {
	s.Handle(m.Topic, func(ctx context.Context, body []byte) ([]byte, error) {
		request, err := m.Request.Decode(body)
		if err != nil {
			return nil, err
		}
		response, err := handle(ctx, request)
		if err != nil {
			return nil, err
		}
		return m.Response.Encode(response)
	})
}

// Call calls m at the named gateway. The response is zero after an error.
func Call[Q, A any](ctx context.Context, c Caller, m Method[Q, A], name string, request Q) (response A, err error) {
	body, err := m.Request.Encode(request)
	if err != nil {
		return response, err
	}
	return m.decode(c.Ask(ctx, name, m.Topic, body))
}

// CallAll calls m at all other gateways, and returns their replies in b's order.
// If the request cannot be encoded, the only reply has that error and no Node.
func CallAll[Q, A any, R ~RawReply](ctx context.Context, b Broadcaster[R], m Method[Q, A], request Q) []Reply[A] {
	body, err := m.Request.Encode(request)
	if err != nil {
		return []Reply[A]{{Err: err}}
	}
	var replies []Reply[A]
	for _, r := range b.AskAll(ctx, m.Topic, body) {
		raw := RawReply(r)
		value, err := m.decode(raw.Body, raw.Err)
		replies = append(replies, Reply[A]{Node: raw.Node, Value: value, Err: err})
	}
	return replies
}

// CallEach calls m at the named gateways at the same time, and returns their replies in that order.
func CallEach[Q, A any](ctx context.Context, c Caller, m Method[Q, A], names []string, request Q) []Reply[A] {
	replies := make([]Reply[A], len(names))
	var calling sync.WaitGroup
	for i, name := range names {
		calling.Go(func() {
			value, err := Call(ctx, c, m, name, request)
			replies[i] = Reply[A]{Node: name, Value: value, Err: err}
		})
	}
	calling.Wait()
	return replies
}

// decode turns the outcome of a call into a response. It never returns a partly decoded one.
func (m Method[Q, A]) decode(body []byte, err error) (A, error) {
	var zero A
	if err != nil {
		return zero, err
	}
	response, err := m.Response.Decode(body)
	if err != nil {
		return zero, err
	}
	return response, nil
}
