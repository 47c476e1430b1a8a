package tls

import (
	"context"
	stdtls "crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/net/acmepath"
)

const noAuthority = "https://127.0.0.1:1/dir"

// flakyStore is a SharedStore that refuses updates while err is set.
type flakyStore struct {
	memoryStore
	err error
}

func (f *flakyStore) Update(ctx context.Context, name string, edit func(string) (string, error)) error {
	if f.err != nil {
		return f.err
	}
	return f.memoryStore.Update(ctx, name, edit)
}

// fleetMember returns a gateway for a.example. Unless left is 0, its directory has a certificate as earlier releases wrote it.
func fleetMember(t *testing.T, shared SharedStore, left time.Duration) (*Store, *keeper) {
	dir := t.TempDir()
	if left > 0 {
		cert, key := newCA(t, "root").pem(ask{names: []string{"a.example"}, notAfter: time.Now().Add(left)})
		must(t, os.WriteFile(filepath.Join(dir, "a.example"), append(key, cert...), 0o600))
	}
	s := acmeStore(t, ACMEOptions{Domains: []string{"a.example"}, Directory: noAuthority, CacheDir: dir, Shared: shared}, nil)
	return s, s.view.Load().acme.keepers["a.example"]
}

func TestFleetAgreesOnTheNewestExistingCertificate(t *testing.T) {
	shared := &flakyStore{err: errors.New("no leader")}
	store, older := fleetMember(t, shared, 10*time.Hour)
	_, newer := fleetMember(t, shared, 20*time.Hour)
	want := newer.current.Load()
	if older.synchronize(t.Context()) || !strings.Contains(strings.Join(store.ACMEWarnings(), ""), "no leader") {
		t.Errorf("while the store is down, the warnings are %q", store.ACMEWarnings())
	}
	shared.err = nil
	for _, k := range []*keeper{older, newer, older} {
		k.synchronize(t.Context())
	}
	_, empty := fleetMember(t, shared, 0)
	for i, k := range []*keeper{older, newer, empty} {
		if k.untilDue() <= 0 || k.current.Load().text != want.text {
			t.Errorf("gateway %d lacks the newest certificate", i)
		}
	}
	if !older.isSaved(want) || store.ACMEWarnings() != nil {
		t.Errorf("the certificate is not saved, or warnings remain: %q", store.ACMEWarnings())
	}
}

func TestCertificateIsServedUntilItIsReplaced(t *testing.T) {
	for name, change := range map[string]func(*ACMEOptions){
		"another authority": func(o *ACMEOptions) { o.Directory += "2" },
		"a new generation":  func(o *ACMEOptions) { o.Generation++ },
		"an added wildcard": func(o *ACMEOptions) {
			o.Domains = []string{"a.example", "*.a.example"}
			o.DNS = &DNSOptions{Nameserver: "127.0.0.1:1"}
		},
	} {
		_, k := fleetMember(t, nil, 10*time.Hour)
		k.synchronize(t.Context())
		o := k.o
		change(&o)
		a := acmeStore(t, o, nil).view.Load().acme
		if a.certificate("a.example") == nil || a.keepers["a.example"].untilDue() > 0 {
			t.Errorf("after %s, the certificate must be served and due", name)
		}
		if a.has("two.labels.a.example") {
			t.Errorf("after %s, a name that no certificate covers is accepted", name)
		}
	}
}

func TestOnlyAnUrgentOrderGoesWithoutTheStore(t *testing.T) {
	for left, urgent := range map[time.Duration]bool{0: true, 10 * time.Minute: true, 50 * time.Minute: false} {
		_, k := fleetMember(t, &flakyStore{err: errors.New("no leader")}, left)
		if k.acquire(t.Context(), orderState{}) != nil {
			t.Errorf("%v left: the gateway does not wait for the store", left)
		}
		k.downSince = k.downSince.Add(-aloneAfter)
		if alone := k.acquire(t.Context(), orderState{}) != nil; alone != urgent {
			t.Errorf("%v left: the gateway orders alone: %v", left, alone)
		}
	}
}

func TestOrderLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		store := new(memoryStore)
		seen := func() orderState { return parseOrder(store.Get("order")) }
		var other orderWatch
		first, err := acquireLease(ctx, store, "order", orderState{})
		must(t, err)
		if _, err := acquireLease(ctx, store, "order", orderState{}); !errors.Is(err, errLeaseTaken) {
			t.Fatalf("a second gateway got %v", err)
		}
		must(t, first.hold(ctx, func(context.Context) error {
			for range 61 {
				time.Sleep(time.Second)
				if other.wait(seen(), time.Now()) <= 0 {
					return errors.New("a renewed lease has timed out")
				}
			}
			return nil
		}))

		time.Sleep(leaseTimeout) // the holder is paused
		if wait := other.wait(seen(), time.Now()); wait > 0 {
			t.Fatalf("an abandoned lease lasts another %v", wait)
		}
		second, err := acquireLease(ctx, store, "order", seen())
		must(t, err)
		if err := first.hold(ctx, func(ctx context.Context) error { <-ctx.Done(); return nil }); !errors.Is(err, errLeaseTaken) {
			t.Errorf("the former holder got %v", err)
		}
		second.release(ctx, orderState{Pause: time.Hour})
		first.release(ctx, orderState{})
		if other.wait(seen(), time.Now()) != time.Hour || new(orderWatch).wait(seen(), time.Now()) != 0 {
			t.Error("a refusal must pause the running gateways, but not one that has just started")
		}
	})
}

func TestFleetBacksOffAsOneGateway(t *testing.T) {
	retry := newOrderRetry(defaultTiming)
	retry.catchUp(5)
	if pause := retry.next(orderFailure{}, 0); pause < 30*time.Minute {
		t.Errorf("the pause after the fleet's sixth refusal is %v", pause)
	}
}

func TestNameIsServedUntilItsWildcardArrives(t *testing.T) {
	const name = "shop.a.example"
	dir := t.TempDir()
	cert, key := newCA(t, "root").pem(ask{names: []string{name}})
	must(t, os.WriteFile(filepath.Join(dir, name), append(key, cert...), 0o600))
	dns := &DNSOptions{Nameserver: "127.0.0.1:1"}
	a := acmeStore(t, ACMEOptions{Domains: []string{"*.a.example"}, Directory: noAuthority, CacheDir: dir, DNS: dns}, nil).view.Load().acme
	if a.certificate(name) == nil {
		t.Error("the name has lost its certificate")
	}
	cert, key = newCA(t, "root").pem(ask{names: []string{"*.a.example"}})
	wildcard := parseIssued(string(key)+string(cert), subject{"*.a.example"}, noAuthority)
	a.keepers["*.a.example"].adopt(wildcard)
	if a.certificate(name) != &wildcard.Certificate {
		t.Error("the wildcard has not taken over")
	}
}

func TestBusyGatewayAdoptsTheFleetsCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := new(memoryStore)
		_, busy := fleetMember(t, shared, 0)
		for range maxOrders {
			busy.places <- struct{}{}
		}
		go busy.run(t.Context(), defaultTiming)
		synctest.Wait()
		_, other := fleetMember(t, shared, 10*time.Hour)
		other.synchronize(t.Context())
		time.Sleep(2 * storeRetry)
		if busy.current.Load() == nil {
			t.Error("the certificate waits for the orders of other domains")
		}
	})
}

func TestUnreadableAccountKeyIsNotOverwritten(t *testing.T) {
	_, k := fleetMember(t, nil, 0)
	must(t, k.dir.write(accountFile, "damaged"))
	_, err := k.accountKey(t.Context(), k.store)
	must(t, err)
	if k.dir.read(accountFile) != "damaged" {
		t.Error("the account key was overwritten")
	}
}

func TestChallengesAreSharedThroughTheDirectory(t *testing.T) {
	_, k := fleetMember(t, nil, 0)
	other := acmeStore(t, k.o, nil).view.Load().acme
	expect := func(answered bool) {
		t.Helper()
		cert, err := other.alpn01(&stdtls.ClientHelloInfo{ServerName: "a.example"})
		must(t, err)
		_, found := other.http01(acmepath.Prefix+"token", "a.example")
		if (cert != nil) != answered || found != answered {
			t.Errorf("TLS-ALPN-01 is answered: %v, and HTTP-01: %v; want %v", cert != nil, found, answered)
		}
	}
	cert, key := newCA(t, "root").pem(ask{names: k.names})
	p := proofs{Token: "token", Response: "response", ALPN: string(key) + string(cert)}
	o := order{acmeClient: k.acmeClient, lease: k.acquire(t.Context(), orderState{}), names: k.names}
	must(t, o.publish(t.Context(), p))
	expect(true)
	o.withdraw(t.Context(), p)
	expect(false)
}

func TestLoadSharedDoesNotWaitForRun(t *testing.T) {
	shared := new(memoryStore)
	joining, _ := fleetMember(t, shared, 0)
	if !joining.LoadShared() {
		t.Error("no certificate is missing, although the store is empty")
	}
	_, other := fleetMember(t, shared, 10*time.Hour)
	other.synchronize(t.Context())
	if joining.LoadShared() || len(joining.Certificates()) != 1 {
		t.Error("the fleet's certificate is not served")
	}
}
