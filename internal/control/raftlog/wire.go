package raftlog

import (
	"context"
	"encoding/json"
	"errors"

	"weir/internal/cluster"
)

// Requests and replies are JSON, so that later versions can add fields.
const (
	topicReport = "raft/report" // nothing → report
	topicCall   = "raft/call"   // call → result
	topicRaft   = "raft/rpc"    // message → the response type of package raft
)

func handle[Request, Reply any](network Network, topic string, serve func(context.Context, Request) (Reply, error)) {
	network.Handle(topic, func(ctx context.Context, body []byte) ([]byte, error) {
		var request Request
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, err
		}
		reply, err := serve(ctx, request)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	})
}

func ask(ctx context.Context, network Network, name, topic string, request, reply any) error {
	body, err := json.Marshal(request)
	if err == nil {
		body, err = network.Reach(ctx, name, topic, body)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(body, reply)
}

// undelivered reports whether an error of ask proves that no handler saw the request.
func undelivered(err error) bool {
	return errors.Is(err, cluster.ErrUnreachable) || errors.Is(err, cluster.ErrNoHandler)
}
