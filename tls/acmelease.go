package tls

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"time"

	"weir/internal/base/backoff"
	"weir/tls/dns01"
)

const (
	leaseRenewal = 4 * time.Second
	leaseTimeout = 15 * time.Second // after which another gateway takes over an order that has not changed
)

var errLeaseTaken = errors.New("another gateway has taken over the certificate order")

// orderState is what gateways know of a domain's current or last order. It holds no point in time: each gateway measures how
// long it has been unchanged, so clocks need not agree.
type orderState struct {
	Holder  string `json:"holder,omitempty"` // identifies the lease; empty once the order has ended
	Version string `json:"version"`          // is new with each write
	proofs

	Failure  string        `json:"failure,omitempty"`
	Refusals int           `json:"refusals,omitempty"` // since the last success
	Pause    time.Duration `json:"pause,omitempty"`    // before any gateway may order again
}

// proofs are the responses to an order's challenges.
type proofs struct {
	Token    string         `json:"token,omitempty"`    // HTTP-01
	Response string         `json:"response,omitempty"` // HTTP-01
	ALPN     string         `json:"alpn,omitempty"`     // TLS-ALPN-01: key and certificate as PEM
	Records  []dns01.Record `json:"records,omitempty"`  // DNS-01: a gateway that takes over removes them
}

func orderName(domain string) string { return "order/" + domain }

func parseOrder(text string) (s orderState) {
	_ = json.Unmarshal([]byte(text), &s) // a missing order is an idle one
	return s
}

// orderWatch measures how long an order has been unchanged.
type orderWatch struct {
	version string
	since   time.Time
	changed bool // since the first look
}

// wait returns how long this gateway must still leave the order alone. A pause that it finds at its first look does not count,
// so a restart or new settings try again at once.
func (w *orderWatch) wait(s orderState, now time.Time) time.Duration {
	if w.since.IsZero() || s.Version != w.version {
		*w = orderWatch{version: s.Version, since: now, changed: !w.since.IsZero()}
	}
	switch {
	case s.Holder != "":
		return leaseTimeout - now.Sub(w.since)
	case w.changed:
		return s.Pause - now.Sub(w.since)
	}
	return 0
}

// skipPause makes wait ignore the pause of s, but not that of a later order.
func (w *orderWatch) skipPause(s orderState, now time.Time) {
	w.wait(s, now)
	w.changed = false
}

// orderLease is one gateway's right to order a certificate.
type orderLease struct {
	store    SharedStore
	name     string
	holder   string
	previous orderState
}

// acquireLease takes the order, or returns errLeaseTaken if it has changed since the caller saw it.
func acquireLease(ctx context.Context, store SharedStore, name string, seen orderState) (*orderLease, error) {
	l := &orderLease{store: store, name: name, holder: rand.Text(), previous: seen}
	unchanged := func(s orderState) bool { return s.Version == seen.Version }
	return l, l.writeIf(ctx, unchanged, func(s *orderState) { s.Holder = l.holder })
}

// write changes the order, or returns errLeaseTaken.
func (l *orderLease) write(ctx context.Context, change func(*orderState)) error {
	return l.writeIf(ctx, func(s orderState) bool { return s.Holder == l.holder }, change)
}

func (l *orderLease) writeIf(ctx context.Context, allowed func(orderState) bool, change func(*orderState)) error {
	return l.store.Update(ctx, l.name, func(old string) (string, error) {
		s := parseOrder(old)
		if !allowed(s) {
			return "", errLeaseTaken
		}
		change(&s)
		s.Version = rand.Text()
		text, err := json.Marshal(s)
		return string(text), err
	})
}

// hold renews the lease while work runs. If another gateway takes over, it cancels work and returns errLeaseTaken.
func (l *orderLease) hold(ctx context.Context, work func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for backoff.Sleep(ctx, leaseRenewal) {
			if err := l.write(ctx, func(*orderState) {}); errors.Is(err, errLeaseTaken) {
				cancel(err)
			}
		}
	}()
	err := work(ctx)
	cancel(nil)
	<-done
	if errors.Is(context.Cause(ctx), errLeaseTaken) {
		return errLeaseTaken
	}
	return err
}

// release ends the order with an outcome, even if ctx has ended. If that fails, the lease times out.
func (l *orderLease) release(ctx context.Context, outcome orderState) {
	ctx, cancel := withGrace(ctx)
	defer cancel()
	_ = l.write(ctx, func(s *orderState) { *s = outcome })
}

// withGrace returns a context for cleaning up, which ends 2 seconds after ctx.
func withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(2*time.Second, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}
