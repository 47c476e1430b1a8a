package overview

import (
	"bytes"
	"context"
	"encoding/gob"
	"time"

	"weir/gateway/policy"
)

const (
	keyTopic   = "overview/key"
	keyTimeout = time.Second // for the peers' replies to one call
)

// Usage returns what a key has spent in the whole fleet, as [policy.Set.UsageAmong] does. It asks the peers twice.
func (b *Board) Usage(key string) (*policy.Usage, error) {
	return b.from.Policies().UsageAmong(b.callPeers, key)
}

// Reset clears what a key has spent at all gateways, as [policy.Set.ResetAmong] does. It asks the peers twice.
func (b *Board) Reset(key string) (policy.KeyReset, error) {
	r, err := b.from.Policies().ResetAmong(b.callPeers, key)
	if r.Key != "" {
		b.cleared()
	}
	return r, err
}

func (b *Board) cleared() {
	if b.from.Cleared != nil {
		b.from.Cleared()
	}
}

// callPeers implements policy.Peers.
func (b *Board) callPeers(call policy.KeyCall) (replies []policy.KeyReply, unreachable []string) {
	ctx, cancel := context.WithTimeout(b.life, keyTimeout)
	defer cancel()
	body, _ := encode(call) // it has only plain fields
	for _, r := range b.from.Fleet.AskAll(ctx, keyTopic, body) {
		var reply policy.KeyReply
		if r.Err != nil || gob.NewDecoder(bytes.NewReader(r.Body)).Decode(&reply) != nil {
			unreachable = append(unreachable, r.Node)
		} else {
			replies = append(replies, reply)
		}
	}
	return replies, unreachable
}

// serveKey is the other end of callPeers.
func (b *Board) serveKey(_ context.Context, body []byte) ([]byte, error) {
	var call policy.KeyCall
	if err := gob.NewDecoder(bytes.NewReader(body)).Decode(&call); err != nil {
		return nil, err
	}
	reply := b.from.Policies().Serve(call)
	if len(call.Reset) > 0 {
		b.cleared()
	}
	return encode(reply)
}
