package pemfile

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"reflect"
	"strings"
	"testing"
	"time"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

type issued struct {
	cert        *x509.Certificate
	key         ed25519.PrivateKey
	pem, keyPEM string
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func encode(label string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
}

// issue makes a certificate for 90 days. A name with a dot is a server, any other an authority.
func issue(name string, by *issued) *issued {
	_, key, _ := ed25519.GenerateKey(nil)
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: now, NotAfter: now.AddDate(0, 0, 90),
		BasicConstraintsValid: true, IsCA: !strings.Contains(name, ".")}
	if by == nil {
		by = &issued{cert: c, key: key}
	}
	der := must(x509.CreateCertificate(rand.Reader, c, by.cert, key.Public(), by.key))
	return &issued{must(x509.ParseCertificate(der)), key, encode("CERTIFICATE", der), encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key)))}
}

var (
	root   = issue("root", nil)
	middle = issue("middle", root)
	leaf   = issue("a.test", middle)
)

func TestChainsAsPeopleSaveThem(t *testing.T) {
	newline := func(with string) func(string) string {
		return func(s string) string { return strings.ReplaceAll(s, "\n", with) }
	}
	for name, save := range map[string]func(string) string{
		"plain": newline("\n"), "CRLF": newline("\r\n"), "CR": newline("\r"), "indented": newline(" \n\t"),
		"one line": newline(" "), "no line ends": newline(""), "escaped": newline(`\n`), "no final newline": strings.TrimSpace,
		"BOM":      func(s string) string { return "\ufeff" + s },
		"UTF-16":   func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
		"comments": func(s string) string { return "Bag Attributes\nsubject: M\xfcller\n" + s },
	} {
		for _, order := range [][]string{{leaf.pem, middle.pem, root.pem}, {root.pem, middle.pem, leaf.pem}, {leaf.keyPEM, leaf.pem, root.pem, leaf.pem, middle.pem}} {
			var text []byte
			for _, part := range order {
				text = append(text, save(part)...)
			}
			pair, b, err := KeyPair(File{"c", text}, File{"k", []byte(save(leaf.keyPEM))})
			if err != nil {
				t.Errorf("%s: %v", name, err)
			} else if !reflect.DeepEqual(pair.Certificate, [][]byte{leaf.cert.Raw, middle.cert.Raw, root.cert.Raw}) || len(b.Warnings(now)) > 0 {
				t.Errorf("%s: wrong chain of %d, warnings %q", name, len(pair.Certificate), b.Warnings(now))
			}
		}
	}
	if _, _, err := KeyPair(File{"c", leaf.cert.Raw}, File{"k", must(x509.MarshalPKCS8PrivateKey(leaf.key))}); err != nil {
		t.Errorf("DER: %v", err)
	}
}

func TestNoCertificateIsDroppedSilently(t *testing.T) {
	for want, text := range map[string]string{
		"cut off":       root.pem[:100] + "\n",
		"no BEGIN":      root.pem[100:],
		"base64":        root.pem[:100] + "!" + root.pem[100:],
		"commented out": "# " + root.pem,
		"unsupported":   encode("CERTIFICATE", root.cert.Raw[:50]),
		"openssl x509":  encode("TRUSTED CERTIFICATE", root.cert.Raw),
		"openssl pkcs7": encode("PKCS7", nil),
	} {
		for _, joined := range []string{text + middle.pem, middle.pem + text} {
			b := must(Certificates(File{"c", []byte(joined)}))
			if w := b.Warnings(now); len(b.certs) != 1 || len(w) != 1 || !strings.Contains(w[0], want) {
				t.Errorf("%s: %d certificates, warnings %q", want, len(b.certs), w)
			}
		}
		if _, err := Certificates(File{"c", []byte(text)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s alone: %v", want, err)
		}
	}
	_, b, err := KeyPair(File{"c", []byte(leaf.pem + issue("b.test", middle).pem)}, File{"k", []byte(leaf.keyPEM)})
	if w := must(b, err).Warnings(now); len(w) != 1 || !strings.Contains(w[0], `"b.test" in c is ignored`) {
		t.Errorf("two servers in one file: %q", w)
	}
}

func TestKeysAreRefusedWithTheCause(t *testing.T) {
	for key, want := range map[string]string{
		encode("ENCRYPTED PRIVATE KEY", nil):                                  "encrypted",
		strings.Replace(leaf.keyPEM, "\n", "\nProc-Type: 4,ENCRYPTED\n\n", 1): "encrypted",
		"\x30\x04\x30\x00\x04\x00":                                            "encrypted",
		"\x30\x05\x02\x01\x03\x30\x00":                                        "openssl pkcs12",
		encode("OPENSSH PRIVATE KEY", nil):                                    "OpenSSH",
		encode("EC PRIVATE KEY", nil):                                         "unsupported",
		leaf.keyPEM[:60]:                                                      "cut off",
		leaf.pem:                                                              "no private key",
		root.keyPEM:                                                           "are not a pair",
	} {
		if _, _, err := KeyPair(File{"c", []byte(leaf.pem)}, File{"k", []byte(key)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestValidity(t *testing.T) {
	b := must(Certificates(File{"c", []byte(leaf.pem)}))
	for day, want := range map[int]string{-1: "not valid until", 0: "", 80: "", 82: "expires on 2030-04-01", 91: "expired on 2030-04-01"} {
		if got := strings.Join(b.Warnings(now.AddDate(0, 0, day)), ""); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("day %d: %q, want %q", day, got, want)
		}
	}
}

func TestExpiredAuthorityMattersOnlyInAChain(t *testing.T) {
	old := *root.cert
	old.NotBefore = now.AddDate(-2, 0, 0)
	old.NotAfter = now.AddDate(-1, 0, 0)
	expired := encode("CERTIFICATE", must(x509.CreateCertificate(rand.Reader, &old, &old, root.key.Public(), root.key)))

	if w := must(Certificates(File{"c", []byte(expired + middle.pem)})).Warnings(now); len(w) > 0 {
		t.Errorf("trust anchors: %q", w)
	}
	_, b, err := KeyPair(File{"c", []byte(leaf.pem + middle.pem + expired)}, File{"k", []byte(leaf.keyPEM)})
	if w := must(b, err).Warnings(now); len(w) != 1 || !strings.Contains(w[0], `"root" in c expired on`) {
		t.Errorf("a chain: %q", w)
	}
}

func FuzzKeyPair(f *testing.F) {
	f.Add([]byte(root.pem + leaf.pem + leaf.keyPEM))
	f.Add(leaf.cert.Raw)
	f.Fuzz(func(t *testing.T, data []byte) {
		if pair, _, err := KeyPair(File{"c", data}, File{"k", data}); err == nil && string(pair.Leaf.Raw) != string(pair.Certificate[0]) {
			t.Error("the leaf is not first")
		}
	})
}
