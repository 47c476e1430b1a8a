package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
	"weir/tests/servers"
)

// acmeTimeout bounds each wait for a certificate on a busy machine.
const acmeTimeout = 3 * time.Minute

// pebble is an ACME authority that really validates. It resolves names at Knot, and connects to plain and secure.
type pebble struct {
	t             *testing.T
	plain, secure string
	settings      string // the keys of tls.acme that lead to it
	roots         *x509.CertPool
	log           harness.LockedBuffer
}

var buildPebble = sync.OnceValues(func() (string, error) {
	bin := filepath.Join(filepath.Dir(harness.Bin), "pebble")
	out, err := exec.Command("go", "build", "-C", "peers", "-o", bin, "github.com/letsencrypt/pebble/v2/cmd/pebble").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("build pebble: %w\n%s", err, out)
	}
	return bin, nil
})

// startPebble runs an authority. members are added to its JSON configuration.
func startPebble(t *testing.T, names *servers.Knot, lifetime time.Duration, members ...string) *pebble {
	t.Helper()
	bin, err := buildPebble()
	harness.NoError(t, err)
	p := &pebble{t: t, plain: harness.FreeAddr(t), secure: harness.FreeAddr(t), roots: x509.NewCertPool()}
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("pebble", "localhost")
	listen, management := harness.FreeAddr(t), harness.FreeAddr(t)
	p.settings = fmt.Sprintf(`enabled: true, directory: "https://%s/dir", ca: %q, server_name: localhost`, listen, ca.File)
	port := func(address string) uint16 { return netip.MustParseAddrPort(address).Port() }
	file := filepath.Join(t.TempDir(), "pebble.json")
	more := strings.Join(append([]string{""}, members...), ", ")
	harness.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `{"pebble": {"listenAddress": %q, "managementListenAddress": %q,
		"certificate": %q, "privateKey": %q, "httpPort": %d, "tlsPort": %d, "keyAlgorithm": "ecdsa",
		"retryAfter": {"authz": 1, "order": 1}, "profiles": {"default": {"validityPeriod": %.0f}}%s}}`,
		listen, management, cert, key, port(p.plain), port(p.secure), lifetime.Seconds(), more), 0o600))
	cmd := exec.Command(bin, "-config", file, "-dnsserver", names.Addr)
	cmd.Env = []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0"}
	cmd.Stdout, cmd.Stderr = &p.log, &p.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	harness.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	trust := &tls.Config{RootCAs: ca.Pool, ServerName: "localhost"}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: trust}}
	harness.Eventually(t, time.Minute, "Pebble has a root", func() bool {
		_, root, err := harness.TryFetch(client, "GET", "https://"+management+"/roots/0", "")
		return err == nil && p.roots.AppendCertsFromPEM([]byte(root))
	})
	return p
}

func (p *pebble) issued() int { return strings.Count(p.log.String(), "Issued certificate serial") }

// served waits until all gateways serve the same valid certificate for a name, other than old, and returns it.
func (p *pebble) served(name string, old *x509.Certificate, gateways ...*harness.Weir) (cert *x509.Certificate) {
	p.t.Helper()
	harness.Eventually(p.t, acmeTimeout, "one new certificate for "+name, func() bool {
		time.Sleep(100 * time.Millisecond) // handshakes are expensive
		for i, w := range gateways {
			dialer := &net.Dialer{Timeout: 10 * time.Second}
			conn, err := tls.DialWithDialer(dialer, "tcp", w.Addr("secure"), &tls.Config{RootCAs: p.roots, ServerName: name})
			if err != nil {
				return false
			}
			leaf := conn.ConnectionState().PeerCertificates[0]
			conn.Close()
			if leaf.Equal(old) || i > 0 && !leaf.Equal(cert) {
				return false
			}
			cert = leaf
		}
		return true
	})
	return cert
}
