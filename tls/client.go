package tls

import (
	stdtls "crypto/tls"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"
)

// ClientOptions configures TLS for outgoing connections.
type ClientOptions struct {
	CA         string // PEM file of roots; empty is the system's
	ServerName string // sent as SNI and checked; empty: the caller sets it on a clone, for each server
	Insecure   bool   // checks neither chain nor name
	Cert, Key  string // PEM files; both or none
	Log        *slog.Logger
}

const (
	clientSessions  = 128         // remembered per configuration
	clientFileCheck = time.Second // between two looks at the client certificate's files
)

// ClientConfig returns a client configuration with TLS 1.2 or later, ALPN http/1.1 and session resumption. Clones share sessions
// and the client certificate. Handshakes check the certificate's files at most once a second. Invalid changes are logged and
// ignored. Errors name the file.
func ClientConfig(o ClientOptions) (*stdtls.Config, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	c := &stdtls.Config{
		MinVersion:         stdtls.VersionTLS12,
		NextProtos:         []string{"http/1.1"},
		ServerName:         o.ServerName,
		InsecureSkipVerify: o.Insecure,
		ClientSessionCache: stdtls.NewLRUClientSessionCache(clientSessions),
	}
	if o.CA != "" {
		text, err := readFile("CA", o.CA)
		if err != nil {
			return nil, err
		}
		if c.RootCAs, err = ParseRoots("CA", o.CA, text); err != nil {
			return nil, err
		}
	}
	if (o.Cert == "") != (o.Key == "") {
		return nil, errors.New("client certificate: name both the certificate and the key file, or none")
	}
	if o.Cert != "" {
		k := &clientCert{files: Pair{Cert: o.Cert, Key: o.Key}, log: o.Log}
		if _, err := k.load(); err != nil {
			return nil, err
		}
		c.GetClientCertificate = k.certificate
	}
	return c, nil
}

// clientCert holds a client certificate and follows its files.
type clientCert struct {
	files Pair
	log   *slog.Logger

	mu      sync.Mutex
	cert    *stdtls.Certificate
	stamp   stamp
	checked time.Time
}

// stamp changes when a file does.
type stamp struct{ cert, key fileStamp }

type fileStamp struct {
	size     int64
	modified time.Time
}

func stampOf(path string) fileStamp {
	info, err := os.Stat(path)
	if err != nil {
		return fileStamp{}
	}
	return fileStamp{info.Size(), info.ModTime()}
}

// load reads the files. A client certificate needs no subject alternative name, unlike a server's.
func (k *clientCert) load() (warnings []string, err error) {
	k.checked = time.Now()
	k.stamp = stamp{stampOf(k.files.Cert), stampOf(k.files.Key)} // before reading: a change in between is seen next time
	certPEM, keyPEM, _, err := readPair(k.files)
	if err != nil {
		return nil, err
	}
	cert, warnings, err := keyPair(k.files, certPEM, keyPEM)
	if err != nil {
		return nil, err
	}
	k.cert = cert
	return warnings, nil
}

// certificate is GetClientCertificate.
func (k *clientCert) certificate(*stdtls.CertificateRequestInfo) (*stdtls.Certificate, error) {
	k.mu.Lock()
	warnings, err := k.refreshLocked()
	cert := k.cert
	k.mu.Unlock()
	if err != nil {
		k.log.Error("changed client certificate is not used, keeping the previous one", "error", err)
	}
	for _, w := range warnings {
		k.log.Warn(changedFileWarning, "warning", w)
	}
	return cert, nil
}

func (k *clientCert) refreshLocked() (warnings []string, err error) {
	if time.Since(k.checked) < clientFileCheck {
		return nil, nil
	}
	k.checked = time.Now()
	if k.stamp == (stamp{stampOf(k.files.Cert), stampOf(k.files.Key)}) {
		return nil, nil
	}
	return k.load()
}
