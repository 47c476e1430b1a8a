// Package handover copies a stopping gateway's usage.db to a gateway that stays, so that reports remain complete without it.
//
// The unit is a part, which has the sums of one run. The stopping gateway keeps its file, and a report counts a part once however
// many files have it. So a handover may fail or repeat at any point: a part that no running gateway has is a gap, as after a crash.
package handover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"weir/internal/cluster"
	"weir/internal/cluster/rpc"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
)

const (
	// A part of more bytes than this is sent without its oldest hours. The receiver imports a part in one transaction, which
	// takes a multiple of its size in memory.
	abridgeAbove = 32 << 20
	// maxPart bounds the bytes of an abridged part, so that it fits in one call.
	maxPart = cluster.MaxCall - 4<<20
	// offerTimeout keeps a silent gateway from using up the time of the handover.
	offerTimeout = 2 * time.Second
)

// The calls between gateways.
var (
	offerMethod = rpc.JSONMethod[rpc.None, offer]("usage/handover/offer.1")
	partMethod  = rpc.Method[filebooks.Part, rpc.None]{
		Topic:    "usage/handover/part.1",
		Request:  rpc.Gob[filebooks.Part](),
		Response: rpc.Empty(),
	}
)

// offer is a gateway's response to one that is stopping.
type offer struct {
	Takes bool           // The gateway has a usage.db, and is not stopping.
	Held  books.Journals // These records are in its file.
}

// ErrNoReceiver means that this gateway has no peers, or that all of them are stopping or have no usage.db.
var ErrNoReceiver = errors.New("no other gateway can take the usage")

// Peers is the cluster.
type Peers interface {
	rpc.Server
	rpc.Caller
	Running() []string
}

// Options connect a Handover to its gateway.
type Options struct {
	Gateway  string
	Dir      string // This directory has usage.db. It is empty if the gateway keeps no such file.
	Peers    Peers
	Stopping context.Context // It ends when the shutdown begins.

	// NeedsHours reports whether invoices need a day's hourly sums.
	NeedsHours func(day books.Span) bool

	// Held and Import are those of books.Inventory, for the gateway's file. Import must fail once the file is closed.
	Held   func(ctx context.Context, names ...string) (books.Journals, error)
	Import func(context.Context, books.History) error
}

// Handover is one gateway's side of all handovers.
type Handover struct{ options Options }

// New returns a Handover that takes the usage of other gateways from now on.
func New(o Options) *Handover {
	h := &Handover{options: o}
	rpc.Serve(o.Peers, offerMethod, h.offer)
	rpc.Serve(o.Peers, partMethod, h.take)
	return h
}

func (h *Handover) takesParts() bool { return h.options.Dir != "" && h.options.Stopping.Err() == nil }

// offer leaves out the records of a stopping gateway. Otherwise two that stop together would each rely on the other's copy.
func (h *Handover) offer(ctx context.Context, _ rpc.None) (offer, error) {
	if !h.takesParts() {
		return offer{}, nil
	}
	held, err := h.options.Held(ctx)
	return offer{Takes: true, Held: held}, err
}

// take finishes the import even if the sender has run out of time.
func (h *Handover) take(ctx context.Context, part filebooks.Part) (rpc.None, error) {
	if !h.takesParts() {
		return rpc.None{}, ErrNoReceiver
	}
	return rpc.None{}, h.options.Import(context.WithoutCancel(ctx), part.History())
}

// Give sends the parts that no staying gateway has, the newest first. Call it after the gateway has closed its file.
func (h *Handover) Give(ctx context.Context) error {
	if h.options.Dir == "" || !filebooks.Exist(h.options.Dir) {
		return nil
	}
	receivers, held, err := h.findReceivers(ctx)
	if err != nil {
		return err
	}
	var skipped error
	err = filebooks.ReadParts(h.options.Dir, func(part filebooks.Part) error {
		// The receiver would add the sums of the part "" to its own, and could not leave them out when this gateway returns.
		if part.Name == "" || held.Lacks(part.Journals) == 0 {
			return nil
		}
		part.Abridge(abridgeAbove, h.options.NeedsHours)
		if part.Size() > maxPart {
			skipped = fmt.Errorf("the usage of run %s is larger than %d MiB even without its older hours", part.Name, maxPart>>20)
			return nil
		}
		return h.send(ctx, receivers, part)
	})
	return errors.Join(err, skipped)
}

// findReceivers returns the gateways that take parts, and the records that they have. They are sorted by name, because a
// StatefulSet removes its first pods last.
func (h *Handover) findReceivers(ctx context.Context) (receivers []string, held books.Journals, err error) {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	names := slices.DeleteFunc(h.options.Peers.Running(), func(name string) bool { return name == h.options.Gateway })
	slices.Sort(names)
	offers := make([]offer, len(names))
	errs := make([]error, len(names))
	var calls sync.WaitGroup
	for i, name := range names {
		calls.Go(func() { offers[i], errs[i] = rpc.Call(ctx, h.options.Peers, offerMethod, name, rpc.None{}) })
	}
	calls.Wait()

	held = books.Journals{}
	var failures error
	for i, name := range names {
		// A peer that has left since the call was stopping too.
		if errs[i] != nil && slices.Contains(h.options.Peers.Running(), name) {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", name, errs[i]))
		}
		if offers[i].Takes {
			receivers = append(receivers, name)
			held.Merge(offers[i].Held)
		}
	}
	if len(receivers) == 0 {
		return nil, nil, cmp.Or(failures, ErrNoReceiver)
	}
	return receivers, held, nil
}

// send gives a part to the first receiver that takes it.
func (h *Handover) send(ctx context.Context, receivers []string, part filebooks.Part) error {
	var failures error
	for _, name := range receivers {
		_, err := rpc.Call(ctx, h.options.Peers, partMethod, name, part)
		if err == nil {
			return nil
		}
		failures = errors.Join(failures, fmt.Errorf("%s: %w", name, err))
	}
	return failures
}
