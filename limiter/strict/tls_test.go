package strict

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/remote/outbound"
)

// selfSigned writes a certificate for 127.0.0.1 that serves as root, server and client.
func selfSigned(t *testing.T) (cert, key1 string, text []byte) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, private.Public(), private)
	must(t, err)
	pkcs, err := x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	dir := t.TempDir()
	cert, key1 = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	text = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	writeFile(t, cert, string(text))
	writeFile(t, key1, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs})))
	return cert, key1, text
}

// TestTLS: a server that speaks TLS alone, with a password; one whose certificate nobody signed is refused, and says why.
func TestTLS(t *testing.T) {
	need.Program(t, "redis-server")
	cert, key1, text := selfSigned(t)
	s := &server{t: t, dir: t.TempDir(), port: freePort(t)}
	s.args = []string{"--port", "0", "--tls-port", strconv.Itoa(s.port), "--tls-cert-file", cert, "--tls-key-file", key1,
		"--tls-auth-clients", "no", "--requirepass", "sesame"}
	s.start()
	t.Cleanup(s.kill)

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	c := Config{Addresses: []string{s.addr()}, Password: "sesame", TLS: &tls.Config{RootCAs: roots}}
	take(t, opened(t, c, nil), Ask{Policy: policy(t, 1, bucketOf(1, time.Second, 1)), Key: key(1), N: 1})

	for hint, secure := range map[string]*tls.Config{
		"redis.tls":         nil,
		"redis.ca":          {RootCAs: x509.NewCertPool()},
		"redis.server_name": {RootCAs: roots, ServerName: "other.test"},
	} {
		c.TLS = secure
		stranger := started(t, c, nil)
		until(t, 5*time.Second, "a hint at "+hint, func() bool { return strings.Contains(stranger.Trouble(), hint) })
	}
}

// TestClientCertificate leaves tls-auth-clients at its default, in each of Redis's modes.
func TestClientCertificate(t *testing.T) {
	cert, certKey, _ := selfSigned(t)
	start := func(settings string, args ...string) *server {
		s := &server{t: t, dir: t.TempDir(), port: freePort(t)}
		conf := filepath.Join(s.dir, "redis.conf")
		writeFile(t, conf, fmt.Sprintf("port 0\ntls-port %d\nbind 127.0.0.1\ndir %s\nlogfile log\n"+
			"tls-cert-file %s\ntls-key-file %s\ntls-ca-cert-file %[3]s\n%[5]s\n", s.port, s.dir, cert, certKey, settings))
		s.launch(append([]string{conf}, args...)...)
		t.Cleanup(s.kill)
		return s
	}
	master := start("")
	sentinel := start(fmt.Sprintf("tls-replication yes\nsentinel monitor m 127.0.0.1 %d 1", master.port), "--sentinel")
	node := start("cluster-enabled yes\ntls-cluster yes")
	args := []string{"--tls", "--cacert", cert, "--cert", cert, "--key", certKey, "-p", strconv.Itoa(node.port), "cluster", "addslots"}
	for slot := range slots {
		args = append(args, strconv.Itoa(slot))
	}
	must(t, exec.Command(need.Program(t, "redis-cli"), args...).Run())

	client, err := outbound.TLSConfig(outbound.TLSOptions{CA: cert, Cert: cert, Key: certKey})
	must(t, err)
	for mode, server := range map[string]*server{"standalone": master, "sentinel": sentinel, "cluster": node} {
		s := opened(t, Config{Addresses: []string{server.addr()}, TLS: client}, nil)
		take(t, s, Ask{Policy: policy(t, 1, bucketOf(10, time.Second, 10)), Key: key(1), N: 1})
		if got := s.Stats().Mode; got != mode {
			t.Errorf("the mode is %s, want %s", got, mode)
		}
	}

	client, err = outbound.TLSConfig(outbound.TLSOptions{CA: cert})
	must(t, err)
	anonymous := started(t, Config{Addresses: []string{master.addr()}, TLS: client}, nil)
	until(t, 10*time.Second, "the advice is given", func() bool { return strings.Contains(anonymous.Trouble(), "redis.cert") })
}
