package proof

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"weir/internal/cluster/rpc"
	"weir/internal/usage/books"
)

const (
	callTimeout = 5 * time.Second
	gossipPeers = 3 // get each heartbeat directly
)

// The calls between gateways.
var (
	ledgerMethod = rpc.JSONMethod[offer, reply]("usage/ledger.1")
	heldMethod   = rpc.JSONMethod[rpc.None, books.Journals]("usage/held.1")
)

// cursor says how much of a peer's ledger this one has.
type cursor struct {
	Run     string
	Changes uint64
}

// offer brings a peer some entries, and asks for those that are new since a cursor.
type offer struct {
	Entries entries
	Since   cursor
}

// reply is a peer's response to an offer.
type reply struct {
	Entries entries
	Cursor  cursor
	Dir     string
	Waiting []string // runs whose records wait in its journal
}

func (k *Keeper) servePeers() {
	rpc.Serve(k.Peers, ledgerMethod, func(_ context.Context, o offer) (reply, error) {
		k.ledger.merge(o.Entries)
		if o.Since.Run != k.name {
			o.Since.Changes = 0
		}
		r := k.state()
		r.Entries, r.Cursor.Changes = k.ledger.since(o.Since.Changes)
		return r, nil
	})
	rpc.Serve(k.Peers, heldMethod, func(ctx context.Context, _ rpc.None) (books.Journals, error) { return k.Held(ctx) })
}

// state returns a reply without entries.
func (k *Keeper) state() reply {
	return reply{Cursor: cursor{Run: k.name}, Dir: k.own.entry().Run.Dir, Waiting: k.Recorder.Waiting()}
}

func (k *Keeper) others() []string {
	return slices.DeleteFunc(k.Peers.Running(), func(name string) bool { return name == k.Gateway })
}

// exchange gives entries to the named peers, and merges what they have that is new. It returns the outcomes by name.
func (k *Keeper) exchange(ctx context.Context, names []string, news entries) (map[string]reply, map[string]error) {
	replies := map[string]reply{}
	failed := map[string]error{}
	var calls sync.WaitGroup
	for _, name := range names {
		calls.Go(func() {
			k.mu.Lock()
			since := k.cursors[name]
			k.mu.Unlock()
			r, err := rpc.Call(ctx, k.Peers, ledgerMethod, name, offer{Entries: news, Since: since})
			k.ledger.merge(r.Entries)
			k.mu.Lock()
			defer k.mu.Unlock()
			if err != nil {
				failed[name] = err
				return
			}
			replies[name] = r
			k.cursors[name] = r.Cursor
		})
	}
	calls.Wait()
	return replies, failed
}

// gossip tells a few peers the run's count, and learns what they know.
func (k *Keeper) gossip(ctx context.Context) {
	names := k.others()
	k.mu.Lock()
	for name := range k.cursors {
		if !slices.Contains(names, name) {
			delete(k.cursors, name)
		}
	}
	k.mu.Unlock()
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	k.exchange(ctx, names[:min(len(names), gossipPeers)], k.ledger.pick(k.name))
}
