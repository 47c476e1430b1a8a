package tls

import (
	stdtls "crypto/tls"
	"errors"
	"net"
	"testing"
	"time"

	"weir/internal/base/need"
)

func TestFailedValidationsSlowDown(t *testing.T) {
	failure := explainOrder(challengeError{challengeHTTP, errors.New("404")})
	for _, expiry := range []time.Duration{0, 30*day + time.Nanosecond} {
		retry := newOrderRetry(defaultTiming)
		validations := 3 * maxReloads
		for at := time.Duration(0); at < 60*day; {
			var left time.Duration
			if expiry > 0 {
				left = expiry - at
			}
			validations++
			if !retry.hasFailedLong() {
				validations += 2 // the other challenge types
			}
			pause := retry.next(failure, left)
			isUrgent := expiry > 0 && at+pause > expiry-7*day && at < expiry+3*day
			if isUrgent && pause > time.Hour {
				t.Fatalf("%v before the expiry, the pause is %v, want at most an hour", left, pause)
			}
			if at > 7*day && !isUrgent && pause != day && left-pause != 7*day {
				t.Fatalf("after %v, the pause is %v, want a day", at, pause)
			}
			at += pause
		}
		if validations >= 1152 {
			t.Errorf("with an expiry after %v, %d validations fail, want fewer than 1,152", expiry, validations)
		}
	}
}

func TestReloadsAreBounded(t *testing.T) {
	retry := newOrderRetry(defaultTiming)
	retry.next(orderFailure{retryAfter: time.Hour}, 0)
	if retry.takeReload(retry.limitedUntil.Add(-time.Minute)) {
		t.Error("a reload ends the wait that the CA has asked for")
	}
	taken := 0
	for at := time.Duration(0); at < 2*day; at += time.Minute {
		if retry.takeReload(retry.limitedUntil.Add(at)) {
			taken++
		}
	}
	if taken != 100 {
		t.Errorf("a reload each minute causes %d orders in two days, want 100", taken)
	}
}

func TestReloadRetriesAFailedValidation(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and runs an ACME authority")
	}
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	api := newCA(t, "api")
	log := newJournal()
	authority := startPebble(t, api, need.FreePort(t), listener.Addr().(*net.TCPAddr).Port)
	store := acmeStore(t, ACMEOptions{Domains: []string{"late.weir.test"}, Directory: authority.directory, CAFile: api.file}, log.logger())
	store.timing.acmeRetry = time.Hour
	must(t, listener.Close())
	run(t, store)
	log.wait(t, "the domain's DNS")

	listener, err = net.Listen("tcp", listener.Addr().String())
	must(t, err)
	serveOn(t, listener, MuxOptions{TLS: store}, describe)
	must(t, store.Reload(store.view.Load().o))
	log.wait(t, `msg="obtained an ACME certificate"`)
}

func TestSlowdownOutlivesARestart(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and runs an ACME authority")
	}
	t.Parallel()
	api := newCA(t, "api")
	log := newJournal()
	authority := startPebble(t, api, need.FreePort(t), need.FreePort(t))
	store := acmeStore(t, ACMEOptions{Domains: []string{"gone.weir.test"}, Directory: authority.directory, CAFile: api.file}, log.logger())
	k := store.view.Load().acme.keepers["gone.weir.test"]
	earlier := challengeHistory{Orders: 100}
	earlier.save(t.Context(), k.store, &k.dir, k.names)
	k.retry = newOrderRetry(store.timing)
	k.renew(t.Context())

	history := loadHistory(k.store, &k.dir, k.names)
	if history.Orders != 101 || len(history.Failures) != 1 {
		t.Errorf("the history is %+v, want 101 orders, and one challenge tried", history)
	}
	if pause := time.Until(k.retryAt).Round(time.Hour); pause != day {
		t.Errorf("the next order is in %v, want a day", pause)
	}
}

func TestExpiredFileHidesNoValidCertificate(t *testing.T) {
	store, keeper := fleetMember(t, nil, time.Hour)
	c := newCA(t, "root")
	_, addr := serve(t, MuxOptions{TLS: store}, describe)
	served := func(name string) time.Time {
		return visit(t, addr, &stdtls.Config{InsecureSkipVerify: true, ServerName: name}).state.PeerCertificates[0].NotAfter
	}
	o := store.view.Load().o
	for _, left := range []time.Duration{10 * time.Minute, -time.Minute} {
		o.Certificates = []Pair{
			c.files("own", ask{names: []string{"a.example", "b.shop.example"}, notAfter: time.Now().Add(left)}),
			c.files("wildcard", ask{names: []string{"*.shop.example"}}),
		}
		must(t, store.Reload(o))
		if got, want := served("a.example").Equal(keeper.current.Load().Leaf.NotAfter), left < 0; got != want {
			t.Errorf("the file has %v left: ACME's certificate is served: got %v, want %v", left, got, want)
		}
		if served("b.shop.example").Before(time.Now()) {
			t.Errorf("the file has %v left, and hides the wildcard", left)
		}
	}
}

func TestFileExpiryCountsUntilTheFirstCertificate(t *testing.T) {
	store, keeper := fleetMember(t, nil, 0)
	o := store.view.Load().o
	o.Certificates = []Pair{newCA(t, "root").files("own", ask{names: []string{"a.example"}, notAfter: time.Now().Add(2 * day)})}
	must(t, store.Reload(o))
	if got := keeper.untilExpiry().Round(day); got != 2*day {
		t.Errorf("the expiry is in %v, want the file's two days", got)
	}
}
