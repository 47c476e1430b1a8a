package cluster

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// credentials authenticate calls. Each cluster key yields one key pair: a node presents the first, and accepts all.
type credentials struct {
	id       uint64 // differs for each list of keys
	accepted []ed25519.PublicKey
	tls      *tls.Config // for both ends
}

var errOtherKey = errors.New("the other gateway has a different cluster key or cluster name")

func newCredentials(cluster string, keys [][]byte) *credentials {
	if len(keys) == 0 { // only on loopback
		keys = [][]byte{make([]byte, 32)}
	}
	c := &credentials{}
	c.tls = &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		InsecureSkipVerify: true, VerifyConnection: c.verify, // pinned keys take the place of a chain, so clocks do not matter
	}
	var all []byte
	for i, key := range keys {
		private := ed25519.NewKeyFromSeed(must(hkdf.Key(sha256.New, key, nil, "weir calls "+cluster, ed25519.SeedSize)))
		public := private.Public().(ed25519.PublicKey)
		c.accepted, all = append(c.accepted, public), append(all, public...)
		if i == 0 {
			der := must(x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private))
			c.tls.Certificates = []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}
		}
	}
	c.id = ID(string(all))
	return c
}

func (c *credentials) verify(s tls.ConnectionState) error {
	for _, key := range c.accepted {
		if len(s.PeerCertificates) > 0 && key.Equal(s.PeerCertificates[0].PublicKey) {
			return nil
		}
	}
	return errOtherKey
}

func must(b []byte, err error) []byte {
	if err != nil {
		panic("BUG: deriving credentials from a valid key: " + err.Error())
	}
	return b
}
