package proxy

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
	"weir/tests/servers"
)

const acmeGateway = `
node: {name: "@node", data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}, {name: secure, address: "@secure", tls: true}]
routes: [{name: all, respond: {body: routed}}]
`

// balanceOver starts HAProxy at front. It passes each connection to that listener of the next running gateway.
func balanceOver(t *testing.T, front, listener string, gateways []*harness.Weir) {
	config := "defaults\n mode tcp\n timeout connect 10s\n timeout client 30s\n timeout server 30s\n retries 10\n option redispatch 1\n" +
		"listen front\n balance roundrobin\n bind " + front + "\n"
	for i, w := range gateways {
		config += fmt.Sprintf(" server gateway%d %s\n", i, w.Addr(listener))
	}
	harness.StartHAProxy(t, front, config)
}

func reloadACME(w *harness.Weir, config string) {
	w.T.Helper()
	w.WriteConfig(config)
	if status, body := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
		w.T.Fatalf("the reload got %d: %s", status, body)
	}
}

// startACMEFleet runs three gateways behind HAProxy. Pebble reaches only one of their listeners, which decides the challenge type.
func startACMEFleet(t *testing.T, ca *pebble, control, listener string) []*harness.Weir {
	config := acmeGateway + `cluster: {enabled: true, bind: "@cluster", join: [@seeds], key: "@key"}` + "\ncontrol: " + control + "\n"
	cert, key := harness.NewAuthority(t).Issue("other", "other.test")
	gateways := harness.StartFleetOf(t, nil, config+fmt.Sprintf("tls: {certificates: [{cert: %q, key: %q}]}", cert, key), harness.Bin, harness.Bin, harness.Bin).Nodes
	balanceOver(t, map[string]string{"web": ca.plain, "secure": ca.secure}[listener], listener, gateways)
	for _, w := range gateways {
		reloadACME(w, config+"tls: {acme: {"+ca.settings+", domains: [api.weir.test]}}")
	}
	return gateways
}

func TestACMEFleetRenewsWhenTheOrderingGatewayIsKilled(t *testing.T) {
	t.Parallel()
	ca := startPebble(t, servers.StartKnot(t), 15*time.Second)
	gateways := startACMEFleet(t, ca, harness.RaftMembers, "secure")
	first := ca.served("api.weir.test", nil, gateways...)

	ordering := -1
	harness.Eventually(t, acmeTimeout, "a gateway is in the middle of a renewal", func() bool {
		ordering = slices.IndexFunc(gateways, func(w *harness.Weir) bool {
			log := w.Log.String()
			return strings.LastIndex(log, "ordering a certificate") > strings.LastIndex(log, "obtained an ACME certificate")
		})
		return ordering >= 0
	})
	gateways[ordering].Kill()
	killed := time.Now()
	ca.served("api.weir.test", first, slices.Delete(gateways, ordering, ordering+1)...)
	t.Logf("the others had the new certificate after %v; Pebble has issued %d", time.Since(killed), ca.issued())
}

func TestACMEFleetSharesOneCertificate(t *testing.T) {
	t.Parallel()
	for name, control := range map[string]func(*testing.T) string{
		"raft": func(*testing.T) string { return harness.RaftMembers },
		"etcd": func(t *testing.T) string { return `{etcd: ["http://` + servers.StartEtcd(t, 1)[0].Addr + `"]}` },
		"postgres": func(t *testing.T) string {
			return fmt.Sprintf("{postgres: %q}", servers.DSN(servers.StartPostgres(t).Addr))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ca := startPebble(t, servers.StartKnot(t), time.Hour)
			gateways := startACMEFleet(t, ca, control(t), "web")
			first := ca.served("api.weir.test", nil, gateways...)

			gateways[0].Kill()
			harness.NoError(t, os.RemoveAll(filepath.Join(gateways[0].Dir, "data")))
			gateways[0] = gateways[0].Again()
			conn, err := tls.Dial("tcp", gateways[0].Addr("secure"), &tls.Config{RootCAs: ca.roots, ServerName: "api.weir.test"})
			if err != nil {
				t.Fatalf("a gateway with an empty disk is ready without the certificate: %v", err)
			}
			conn.Close()
			if !ca.served("api.weir.test", nil, gateways...).Equal(first) || ca.issued() != 1 {
				t.Errorf("Pebble has issued %d certificates, want one, also for a gateway with an empty disk", ca.issued())
			}
			var backup string
			harness.Eventually(t, acmeTimeout, "a backup has the certificate", func() bool {
				_, backup = gateways[1].Admin("GET", "/api/v1/control/backup", "")
				return strings.Contains(backup, "acme/certificate/api.weir.test")
			})
			if strings.Contains(backup, "PRIVATE KEY") || strings.Contains(backup, `"changes"`) {
				t.Errorf("the store has a key in clear text, or a history: %s", backup)
			}
			if _, body := harness.Fetch(t, "GET", gateways[1].URL("/.well-known/acme-challenge/foreign"), "", "Host: api.weir.test"); body != "routed" {
				t.Errorf("an endpoint's own challenge got %q", body)
			}
		})
	}
}

func TestACMEWildcard(t *testing.T) {
	t.Parallel()
	knot := servers.StartKnot(t, `_acme-challenge TXT "foreign"`)
	staging := startPebble(t, knot, time.Hour)
	secret := filepath.Join(t.TempDir(), "tsig")
	harness.NoError(t, os.WriteFile(secret, []byte("d3Jvbmc=\n"), 0o600))
	config := func(ca *pebble, generation int) string {
		return acmeGateway + fmt.Sprintf(`tls: {acme: {%s, generation: %d, domains: ["*.weir.test", weir.test],
  dns: {key_name: weir, key_secret: "file:%s", nameserver: %q, check_servers: [%[4]q]}}}`, ca.settings, generation, secret, knot.Addr)
	}
	w := harness.Start(t, config(staging, 0), map[string]string{"node": "one"})
	harness.Eventually(t, acmeTimeout, "the wrong key is reported", func() bool { return strings.Contains(w.Log.String(), "BADSIG: check key_name") })
	harness.NoError(t, os.WriteFile(secret, []byte(servers.KnotSecret+"\n"), 0o600))

	cert := staging.served("shop.weir.test", nil, w)
	if !staging.served("weir.test", nil, w).Equal(cert) || staging.issued() != 1 {
		t.Errorf("Pebble has issued %d certificates, want one for the name and its wildcard", staging.issued())
	}
	if left := knot.TXT("_acme-challenge.weir.test"); !slices.Equal(left, []string{"foreign"}) {
		t.Errorf("the TXT records are %q afterwards", left)
	}

	production := startPebble(t, knot, time.Hour)
	reloadACME(w, config(production, 0))
	cert = production.served("shop.weir.test", nil, w)
	reloadACME(w, config(production, 1))
	production.served("shop.weir.test", cert, w)
}

func TestACMEStartsWithTheChallengeThatWorked(t *testing.T) {
	t.Parallel()
	ca := startPebble(t, servers.StartKnot(t), 6*24*time.Hour)
	config := func(generation int) string {
		return acmeGateway + fmt.Sprintf("tls: {acme: {%s, generation: %d, domains: [api.weir.test]}}", ca.settings, generation)
	}
	w := harness.Start(t, config(0), map[string]string{"node": "one", "web": ca.plain}) // Pebble can't reach the TLS listener.
	first := ca.served("api.weir.test", nil, w)
	if got := w.Metric("weir_tls_certificate_lifetime_seconds"); got != first.NotAfter.Sub(first.NotBefore).Seconds() {
		t.Errorf("the metric has a lifetime of %v s", got)
	}

	w.Kill()
	w.WriteConfig(config(1))
	ca.served("api.weir.test", first, w.Again())
	if orders := strings.Count(ca.log.String(), "POST /order-plz"); orders != 3 {
		t.Errorf("Pebble got %d orders, want two before the restart and one after it", orders)
	}
}

func TestACMEExternalAccountBinding(t *testing.T) {
	t.Parallel()
	const key = "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W"
	ca := startPebble(t, servers.StartKnot(t), time.Hour, `"externalAccountBindingRequired": true`, `"externalAccountMACKeys": {"shop": "`+key+`"}`)
	config := func(more string) string {
		return acmeGateway + "tls: {acme: {" + ca.settings + ", domains: [api.weir.test]" + more + "}}"
	}
	w := harness.Start(t, config(""), map[string]string{"node": "one", "secure": ca.secure})
	advised := func(times int) func() bool {
		return func() bool { return strings.Count(w.Log.String(), "set tls.acme.eab") >= times }
	}
	harness.Eventually(t, acmeTimeout, "the missing binding is reported", advised(1))

	secret := filepath.Join(t.TempDir(), "eab")
	harness.NoError(t, os.WriteFile(secret, []byte(strings.ToUpper(key)+"\n"), 0o600))
	reloadACME(w, config(`, eab: {key_id: shop, hmac_key: "file:`+secret+`"}`))
	harness.Eventually(t, acmeTimeout, "the wrong key is reported", advised(2))
	harness.NoError(t, os.WriteFile(secret, []byte(key+"\n"), 0o600))
	first := ca.served("api.weir.test", nil, w)
	if _, shown := w.Admin("GET", "/api/v1/config", ""); strings.Contains(shown+w.Log.String(), key) {
		t.Error("the HMAC key is shown")
	}

	reloadACME(w, config(", generation: 1")) // The account exists, so it needs no binding.
	ca.served("api.weir.test", first, w)
}

func TestACMEChallengeOfAnEndpointIsNotRedirected(t *testing.T) {
	t.Parallel()
	cert, key := harness.NewAuthority(t).Issue("keyed", "keyed.test")
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", redirect_https: true}, {name: secure, address: "@secure", tls: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: keyed, match: {hosts: [keyed.test]}, pool: up, auth: {require: [key]}}
  - {name: mail, match: {hosts: [mail.test]}, pool: up}
`, map[string]string{"up": harness.Serve(t, harness.Say("proof")).Addr, "cert": cert, "key": key})
	for request, want := range map[string]int{
		"GET mail.test a_B-1":    200,
		"POST mail.test a":       308,
		"GET mail.test a?page=1": 308,
		"GET mail.test a/b":      308,
		"GET keyed.test a":       308,
		"GET other.test a":       308,
	} {
		parts := strings.Fields(request)
		if resp, _ := harness.Fetch(t, parts[0], w.URL("/.well-known/acme-challenge/"+parts[2]), "", "Host: "+parts[1]); resp.StatusCode != want {
			t.Errorf("%s got %d, want %d", request, resp.StatusCode, want)
		}
	}
	w.AwaitStatus("no certificate covers the host mail.test", true)
	w.AwaitStatus("the host keyed.test", false)
	if log := w.Log.String(); !strings.Contains(log, "the host mail.test") || strings.Contains(log, "the host keyed.test") {
		t.Error("the log must warn of mail.test only")
	}
}
