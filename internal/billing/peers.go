package billing

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/cluster"
	"weir/internal/cluster/rpc"
)

// The calls between gateways.
var (
	listMethod    = rpc.JSONMethod[rpc.None, []string]("invoices/list")
	getMethod     = rpc.Method[string, []byte]{Topic: "invoices/get", Request: rpc.JSON[string](), Response: rpc.Bytes()}
	refreshMethod = rpc.JSONMethod[rpc.None, []string]("invoices/refresh") // answers like listMethod
	leaseMethod   = rpc.JSONMethod[leaseRequest, bool]("invoices/lease")
)

const (
	leaseTime     = time.Minute
	leaseRetry    = 50 * time.Millisecond
	spreadTimeout = 15 * time.Second
)

func (b *Biller) serve() {
	rpc.Serve(b.Peers, listMethod, func(ctx context.Context, _ rpc.None) ([]string, error) { return b.dir.Documents(ctx) })
	rpc.Serve(b.Peers, customersMethod, b.describeCustomers)
	rpc.Serve(b.Peers, getMethod, b.dir.Document)
	rpc.Serve(b.Peers, refreshMethod, func(ctx context.Context, _ rpc.None) ([]string, error) {
		b.refresh(ctx)
		return b.dir.Documents(ctx)
	})
	rpc.Serve(b.Peers, leaseMethod, func(_ context.Context, r leaseRequest) (bool, error) { return b.lease.apply(r), nil })
}

func (b *Biller) others() []string {
	return slices.DeleteFunc(b.Peers.Running(), func(name string) bool { return name == b.Gateway })
}

// isOlder reports whether a call failed because the gateway can't close months. It then has no documents either.
func isOlder(err error) bool {
	return errors.Is(err, cluster.ErrNoHandler)
}

// peer is the data directory of another gateway.
type peer struct {
	caller rpc.Caller
	name   string
}

func (p peer) Documents(ctx context.Context) ([]string, error) {
	names, err := rpc.Call(ctx, p.caller, listMethod, p.name, rpc.None{})
	if isOlder(err) {
		return nil, nil
	}
	return names, err
}

func (p peer) Document(ctx context.Context, name string) ([]byte, error) {
	return rpc.Call(ctx, p.caller, getMethod, p.name, name)
}

// spread has the other gateways copy what they lack. It returns the documents that each has then.
func (b *Biller) spread(ctx context.Context) map[string][]string {
	ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	held := map[string][]string{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, name := range b.others() {
		calls.Go(func() {
			names, _ := rpc.Call(ctx, b.Peers, refreshMethod, name, rpc.None{}) // it holds nothing that we know of
			mu.Lock()
			defer mu.Unlock()
			held[name] = names
		})
	}
	calls.Wait()
	return held
}

type leaseRequest struct {
	Holder  string
	Release bool
}

// lease is one gateway's promise to let nobody else add a closed month.
type lease struct {
	mu     sync.Mutex
	holder string
	until  time.Time
}

// apply reports false if another holder has the lease.
func (l *lease) apply(r leaseRequest) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.holder != r.Holder && time.Now().Before(l.until) {
		return false
	}
	l.holder = r.Holder
	l.until = time.Now().Add(leaseTime)
	if r.Release {
		l.until = time.Time{}
	}
	return true
}

func (b *Biller) askLease(ctx context.Context, gateway string, r leaseRequest) (bool, error) {
	if gateway == b.Gateway {
		return b.lease.apply(r), nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	return rpc.Call(ctx, b.Peers, leaseMethod, gateway, r)
}

// takeLeases takes the lease of every running gateway. All go by the order of names, so two can't wait for each other.
// With lenient it passes over gateways that don't answer. The caller must call release, also after an error.
func (b *Biller) takeLeases(ctx context.Context, lenient bool) (release func(), err error) {
	holder := rand.Text()
	var asked []string
	release = func() {
		var calls sync.WaitGroup
		for _, name := range asked {
			calls.Go(func() {
				_, _ = b.askLease(context.WithoutCancel(ctx), name, leaseRequest{holder, true}) // or else it expires
			})
		}
		calls.Wait()
	}
	for _, name := range slices.Sorted(slices.Values(append(b.others(), b.Gateway))) {
		asked = append(asked, name)
		for {
			granted, err := b.askLease(ctx, name, leaseRequest{Holder: holder})
			if granted || isOlder(err) || err != nil && lenient {
				break
			}
			if err != nil {
				return release, fmt.Errorf("coordinating invoice numbers with %s: %w", name, err)
			}
			if !backoff.Sleep(ctx, leaseRetry) {
				return release, ctx.Err()
			}
		}
	}
	return release, ctx.Err()
}
