package etcdlog

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/internal/control"
	"weir/internal/control/conform"
	"weir/tests/servers"
)

// certificate returns the path of a certificate; its key has the suffix .key. The one named etcd signs all of them.
func certificate(t *testing.T, commonName string) string {
	template := func(name string) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: name, Organization: []string{"test"}}, IPAddresses: []net.IP{{127, 0, 0, 1}},
			IsCA: name == "etcd", BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour)}
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	cert, certErr := x509.CreateCertificate(rand.Reader, template(commonName), template("etcd"), key.Public(), key)
	der, keyErr := x509.MarshalPKCS8PrivateKey(key)
	write := func(path, kind string, der []byte) error {
		return os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
	}
	path := filepath.Join(t.TempDir(), "cert")
	if err := cmp.Or(certErr, keyErr, write(path, "CERTIFICATE", cert), write(path+".key", "PRIVATE KEY", der)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestCertificatesAndPasswords(t *testing.T) {
	t.Parallel()
	ca, named, nameless := certificate(t, "etcd"), certificate(t, "weir"), certificate(t, "")
	e := servers.StartEtcd(t, 1, "--cert-file="+ca, "--key-file="+ca+".key", "--trusted-ca-file="+ca, "--client-cert-auth", "--bcrypt-cost=4", "--auth-token-ttl=2")[0]
	as := func(cert, password string) *Log {
		return open(t, Options{CA: ca, Cert: cert, Key: cert + ".key", Username: "weir", Password: password}, e.URL)
	}
	conform.Refuses(t, open(t, Options{}, e.URL), 1, "unknown authority")
	conform.Refuses(t, as("", "right"), 1, e.URL)
	conform.Refuses(t, open(t, Options{}, strings.Replace(e.URL, "https:", "http:", 1)), 1, "use https://")
	conform.Appends(t, as(named, "unused"), 1)

	for _, command := range []string{"user add root:root", "user grant-role root root", "user add weir:right", "role add weir",
		"role grant-permission weir --prefix readwrite /weir/sample/", "auth enable"} {
		e.Ctl(strings.Fields(command)...)
	}
	l := as(nameless, "right")
	conform.Refuses(t, as(named, "right"), 2, "without a common name")
	conform.Refuses(t, as(nameless, "wrong"), 2, "control.password")
	conform.Refuses(t, l, 2, "needs readwrite")
	for _, command := range []string{"role add reader", "role grant-permission reader --prefix read /weir/", "user grant-role weir reader"} {
		e.Ctl(strings.Fields("--user=root:root " + command)...)
	}
	wantCheck(t, l, control.ErrRefused)
	e.Ctl("--user=root:root", "user", "grant-role", "weir", "weir")
	wantCheck(t, l, nil)
	conform.Wakes(t, l, 2, func() { conform.Appends(t, l, 2) })

	// Each use extends a token, so the test cannot poll for its expiry.
	for n, old := uint64(3), l.session.Load(); l.session.Load() == old; n++ {
		if n == 8 {
			t.Fatal("the token never expired")
		}
		time.Sleep(3200 * time.Millisecond)
		conform.Appends(t, l, n)
	}
	if err := l.Trim(t.Context(), 3); err != nil {
		t.Error(err)
	}
}

func TestLikelyCause(t *testing.T) {
	for _, c := range []struct{ endpoint, cert, err, want string }{
		{"https://e", "", "remote error: tls: bad certificate", "set control.cert"},
		{"https://e", "", "remote error: tls: certificate required", "set control.cert"},
		{"https://e", "c.pem", "remote error: tls: bad certificate", "--trusted-ca-file"},
		{"http://e", "", `malformed HTTP response "\x15\x03\x01\x00\x02"`, "use https://"},
		{"http://e", "", `malformed HTTP response "\x00\x00\x06\x04"`, "--listen-client-http-urls"},
		{"https://e", "", "tls: first record does not look like a TLS handshake", "use http://"},
	} {
		client := &client{options: Options{Cert: c.cert}}
		if got := client.likelyCause(c.endpoint, errors.New(c.err)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.err, got, c.want)
		}
	}
}
