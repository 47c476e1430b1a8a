package outbound

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// issued is a certificate with its key.
type issued struct {
	tls.Certificate
	certPEM, keyPEM string
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// issue makes a certificate for hosts, or an authority if there are none. A nil parent makes it self-signed.
func issue(t *testing.T, parent *issued, name string, hosts ...string) *issued {
	t.Helper()
	public, key, err := ed25519.GenerateKey(nil)
	noError(t, err)
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().Add(24 * time.Hour),
		BasicConstraintsValid: true,
		IsCA:                  len(hosts) == 0,
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else if u, err := url.Parse(host); err == nil && u.Host != "" {
			template.URIs = append(template.URIs, u)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	if parent == nil {
		parent = &issued{Certificate: tls.Certificate{Leaf: template, PrivateKey: key}}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent.Leaf, public, parent.PrivateKey)
	noError(t, err)
	leaf, err := x509.ParseCertificate(der)
	noError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	noError(t, err)
	chain := append([][]byte{der}, parent.Certificate.Certificate...)
	return &issued{
		Certificate: tls.Certificate{Certificate: chain, Leaf: leaf, PrivateKey: key},
		certPEM:     string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		keyPEM:      string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})),
	}
}

func save(t *testing.T, path, text string) string {
	t.Helper()
	noError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func serverWith(cert *issued) *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{cert.Certificate}, ClientAuth: tls.RequestClientCert}
}

// handshake connects to a server on 127.0.0.1, and returns the name of the client's certificate as the server saw it.
func handshake(t *testing.T, client, server *tls.Config) (seen string, resumed bool, err error) {
	t.Helper()
	ln, err := tls.Listen("tcp", "127.0.0.1:0", server)
	noError(t, err)
	done := make(chan struct{})
	defer func() {
		noError(t, ln.Close())
		<-done
	}()
	go func() {
		defer close(done)
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		secure := conn.(*tls.Conn)
		if secure.Handshake() == nil {
			for _, cert := range secure.ConnectionState().PeerCertificates {
				_, _ = io.WriteString(conn, cert.Subject.CommonName)
			}
		}
		_ = conn.Close()
	}()
	conn, err := DialTLS(client, &net.Dialer{})(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		return "", false, err
	}
	defer conn.Close()
	text, err := io.ReadAll(conn)
	return string(text), conn.(*tls.Conn).ConnectionState().DidResume, err
}

func TestServersAreVerified(t *testing.T) {
	root := issue(t, nil, "root")
	middle := issue(t, root, "middle")
	ca := save(t, filepath.Join(t.TempDir(), "ca.pem"), "\ufeff"+root.certPEM)
	stranger := issue(t, nil, "stranger", "127.0.0.1")
	altNames := TLSOptions{CA: ca, ServerName: "sni.test", AltNames: &[]string{"x.a.test", "spiffe://a/b", "urn:a"}}
	for name, c := range map[string]struct {
		options TLSOptions
		server  *issued
		ok      bool
	}{
		"address":           {TLSOptions{CA: ca}, issue(t, root, "s", "127.0.0.1"), true},
		"intermediate":      {TLSOptions{CA: ca}, issue(t, middle, "s", "127.0.0.1"), true},
		"other address":     {TLSOptions{CA: ca}, issue(t, root, "s", "127.0.0.2", "a.test"), false},
		"name":              {TLSOptions{CA: ca, ServerName: "a.test"}, issue(t, root, "s", "a.test"), true},
		"other name":        {TLSOptions{CA: ca, ServerName: "a.test"}, issue(t, root, "s", "127.0.0.1"), false},
		"address as a name": {TLSOptions{CA: ca, ServerName: "127.0.0.2"}, issue(t, root, "s", "127.0.0.2"), true},
		"other root":        {TLSOptions{CA: ca}, stranger, false},
		"system roots":      {TLSOptions{}, stranger, false},
		"insecure":          {TLSOptions{CA: ca, Insecure: true}, stranger, true},

		"listed name":              {altNames, issue(t, middle, "s", "b.test", "x.a.test"), true},
		"wildcard for it":          {altNames, issue(t, root, "s", "*.a.test"), true},
		"listed URI":               {altNames, issue(t, root, "s", "spiffe://a/b"), true},
		"longer URI":               {altNames, issue(t, root, "s", "spiffe://a/b/c"), false},
		"URI as a DNS name":        {altNames, issue(t, root, "s", "urn:a"), false},
		"only the SNI":             {altNames, issue(t, root, "x.a.test", "sni.test", "127.0.0.1"), false},
		"listed name, other root":  {altNames, issue(t, nil, "s", "x.a.test"), false},
		"listed name, system root": {TLSOptions{AltNames: altNames.AltNames}, issue(t, root, "s", "x.a.test"), false},
	} {
		client, err := TLSConfig(c.options)
		noError(t, err)
		_, _, err = handshake(t, client, serverWith(c.server))
		var refusal *tls.CertificateVerificationError
		if c.ok && err != nil || !c.ok && !errors.As(err, &refusal) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRootsFollowTheirFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := issue(t, nil, "first"), issue(t, nil, "second")
		oldServer := serverWith(issue(t, first, "s", "127.0.0.1"))
		newServer := serverWith(issue(t, second, "s", "127.0.0.1"))
		ca := save(t, filepath.Join(t.TempDir(), "ca.pem"), first.certPEM)
		client, err := TLSConfig(TLSOptions{CA: ca})
		noError(t, err)
		client = client.Clone()
		for _, wantResumed := range []bool{false, true} {
			if _, resumed, err := handshake(t, client, oldServer); err != nil || resumed != wantResumed {
				t.Fatalf("resumed %v, want %v: %v", resumed, wantResumed, err)
			}
		}
		save(t, ca, second.certPEM)
		time.Sleep(time.Second)
		if _, _, err := handshake(t, client, oldServer); err == nil {
			t.Error("a server under the removed root was accepted")
		}
		_, _, err = handshake(t, client, newServer)
		noError(t, err)
		save(t, ca, "")
		time.Sleep(time.Second)
		_, _, err = handshake(t, client, newServer)
		noError(t, err)
	})
}

func TestClientCertificateFollowsItsFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := issue(t, nil, "root")
		server := serverWith(issue(t, root, "s", "127.0.0.1"))
		first, second := issue(t, nil, "first"), issue(t, nil, "second")
		var log bytes.Buffer
		dir := t.TempDir()
		o := TLSOptions{
			Cert:     save(t, filepath.Join(dir, "cert.pem"), first.certPEM),
			Key:      save(t, filepath.Join(dir, "key.pem"), first.keyPEM),
			Insecure: true,
			Log:      slog.New(slog.NewTextHandler(&log, nil)),
		}
		client, err := TLSConfig(o)
		noError(t, err)
		expect := func(want string) {
			t.Helper()
			time.Sleep(time.Second)
			if seen, _, err := handshake(t, client, server); err != nil || seen != want {
				t.Errorf("the server saw %q, want %q: %v", seen, want, err)
			}
		}
		expect("first")
		save(t, o.Cert, second.certPEM)
		expect("first")
		expect("first")
		if n := strings.Count(log.String(), "are not a pair"); n != 1 {
			t.Errorf("a half-written pair was logged %d times: %s", n, &log)
		}
		save(t, o.Key, second.keyPEM)
		expect("second") // not the resumed session's
	})
}

func TestTLSConfigErrors(t *testing.T) {
	junk := save(t, filepath.Join(t.TempDir(), "junk.pem"), "junk")
	for want, o := range map[string]TLSOptions{
		"CA file gone.pem does not exist":  {CA: "gone.pem"},
		"junk.pem contains no certificate": {CA: junk},
		"both the certificate and the key": {Cert: junk},
		"key file gone.key does not exist": {Cert: junk, Key: "gone.key"},
	} {
		if _, err := TLSConfig(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", o, err, want)
		}
	}
}
