package tls

import (
	"context"
	stdtls "crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/acme"

	"weir/internal/base/backoff"
)

const (
	minPause   = 500 * time.Millisecond // between two looks at a certificate
	storeRetry = 2 * time.Second
	// aloneAfter is how long a gateway that urgently needs a certificate waits for the shared store before it orders alone.
	aloneAfter = 30 * time.Second
)

// keeper obtains and renews one certificate.
type keeper struct {
	*acmeClient
	*certCopies
	failure  atomic.Value                       // why the last order failed, as a string
	file     atomic.Pointer[stdtls.Certificate] // a configured certificate for the same name, or nil
	reloaded chan struct{}

	// Only run uses the rest.
	watch      orderWatch
	retry      orderRetry
	retryAt    time.Time
	isPrompted bool      // whether the start or a reload has asked for the next order
	downSince  time.Time // since when the shared store has refused the lease
}

// run keeps the certificate current until ctx ends.
func (k *keeper) run(ctx context.Context, t timing) {
	k.retry = newOrderRetry(t)
	k.isPrompted = true
	if k.untilDue() > 0 {
		k.log.Debug("ACME certificate is up to date", "domain", k.names.String(), "not_after", k.current.Load().Leaf.NotAfter)
	}
	for ctx.Err() == nil {
		changed := k.store.Changed()
		longest := t.acmePoll
		if !k.synchronize(ctx) {
			longest = storeRetry
		}
		pause := k.untilDue()
		if pause > 0 {
			k.failure.Store("")
			k.retry = newOrderRetry(t)
			k.downSince = time.Time{}
		} else {
			pause = k.renew(ctx)
		}
		backoff.Sleep(ctx, minPause)
		select {
		case <-time.After(min(pause, longest) - minPause):
		case <-changed:
		case <-ctx.Done():
		case <-k.reloaded:
			k.endPause()
		}
	}
}

// endPause follows a reload, before which the operator may have fixed what made the last order fail.
func (k *keeper) endPause() {
	if !k.retry.takeReload(time.Now()) {
		k.log.Info("not retrying a certificate order yet, because of the CA's limits; a restart retries at once", "domain", k.names.String())
		return
	}
	k.isPrompted = true
	k.retryAt = time.Time{}
	k.watch.skipPause(parseOrder(k.store.Get(orderName(k.names.base()))), time.Now())
}

// untilExpiry returns the time until the certificate expires, or else the file that it is to replace. It is 0 without either.
func (k *keeper) untilExpiry() time.Duration {
	if file := k.file.Load(); file != nil && k.current.Load() == nil {
		return time.Until(file.Leaf.NotAfter)
	}
	return k.current.Load().left()
}

// renew orders the certificate if it is this gateway's turn, and returns how long to wait before the next look.
func (k *keeper) renew(ctx context.Context) time.Duration {
	select {
	case k.places <- struct{}{}:
		defer func() { <-k.places }()
	case <-time.After(storeRetry): // another gateway may have obtained the certificate meanwhile
		return 0
	case <-ctx.Done():
		return 0
	}
	seen := parseOrder(k.store.Get(orderName(k.names.base())))
	if seen.Failure != "" && seen.Version != k.watch.version {
		k.failure.Store(seen.Failure)
	}
	if wait := max(k.watch.wait(seen, time.Now()), time.Until(k.retryAt)); wait > 0 {
		return wait
	}

	// A gateway that can't reach the authority leaves the order to the others.
	client := &acme.Client{
		DirectoryURL: k.o.directory(),
		HTTPClient:   &http.Client{Transport: k.net, Timeout: callTimeout},
		UserAgent:    "weir",
		RetryBackoff: k.net.backoff,
	}
	if _, err := client.Discover(ctx); err != nil {
		return k.fail(ctx, err).Pause
	}
	lease := k.acquire(ctx, seen)
	if lease == nil {
		return storeRetry
	}
	k.retry.catchUp(max(lease.previous.Refusals, loadHistory(k.store, &k.dir, k.names).Orders))
	o := &order{acmeClient: k.acmeClient, client: client, lease: lease, names: k.names}
	o.oneChallenge = k.retry.hasFailedLong() && !k.isPrompted
	k.isPrompted = false
	err := lease.hold(ctx, func(ctx context.Context) error { return k.place(ctx, o) })
	var outcome orderState
	if err != nil {
		outcome = k.fail(ctx, err)
	}
	lease.release(ctx, outcome)
	return 0
}

// acquire returns the lease, or nil if this gateway may not order now.
func (k *keeper) acquire(ctx context.Context, seen orderState) *orderLease {
	name := orderName(k.names.base())
	lease, err := acquireLease(ctx, k.store, name, seen)
	switch {
	case err == nil:
		k.downSince = time.Time{}
		return lease
	case errors.Is(err, errLeaseTaken), ctx.Err() != nil:
		k.downSince = time.Time{}
		return nil
	case k.downSince.IsZero():
		k.downSince = time.Now()
	}
	k.failure.Store(fmt.Sprintf("%s (%v)", storeAdvice, err))
	if time.Since(k.downSince) < aloneAfter || !k.current.Load().overdue() {
		return nil
	}
	k.log.Warn("ordering a certificate without the control store, "+
		"so only this gateway can answer the challenge", "domain", k.names.String(), "error", err)
	lease, _ = acquireLease(ctx, &k.alone, name, parseOrder(k.alone.Get(name))) // this keeper is the only writer
	return lease
}

// place makes the order, unless another gateway has just stored a certificate.
func (k *keeper) place(ctx context.Context, o *order) error {
	k.load()
	if k.untilDue() > 0 {
		return nil
	}
	k.log.Info("ordering a certificate", "domain", k.names.String())
	cert, err := o.obtain(ctx)
	if err != nil {
		return err
	}
	k.adopt(cert)
	k.log.Info("obtained an ACME certificate", "domain", k.names.String(), "not_after", cert.Leaf.NotAfter)
	due := k.untilDue() <= 0
	k.synchronize(ctx)
	if due { // without a pause, orders would follow each other up to the authority's rate limit
		return errUnusable
	}
	return nil
}

// fail reports a failed order, and returns what the other gateways should know of it.
func (k *keeper) fail(ctx context.Context, err error) orderState {
	if ctx.Err() != nil || k.net.life.Err() != nil || errors.Is(err, errLeaseTaken) {
		return orderState{}
	}
	failure := explainOrder(err)
	pause := k.retry.next(failure, k.untilExpiry())
	k.retryAt = time.Now().Add(pause)
	if k.o.Shared != nil { // the cause may be local, so another gateway should be next
		k.retryAt = k.retryAt.Add(storeRetry)
	}
	text := fmt.Sprintf("%s (%.2000v)", failure.advice, err)
	k.failure.Store(text)
	k.log.Error("cannot obtain an ACME certificate: "+failure.advice, "domain", k.names.String(), "error", err, "retry", pause)
	return orderState{Failure: text, Refusals: k.retry.refusals, Pause: pause}
}
