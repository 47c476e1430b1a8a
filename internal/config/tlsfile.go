package config

import (
	"errors"
	"fmt"
	"slices"

	"weir/internal/files/pemfile"
)

// TLSFile is a CA file, or a certificate with its key, with the content that was read.
type TLSFile struct {
	Key     string // such as pools[0].tls.ca
	Source  pemfile.Source
	Content pemfile.Content

	served bool // The file is in tls.certificates, so it needs subject alternative names.
}

// TLSFiles returns the certificates, keys and roots that c names.
func (c *Config) TLSFiles() []TLSFile { return slices.Clone(c.source.tlsFiles) }

// Reread returns f with the content that its files have now, or why that is unusable.
func (f TLSFile) Reread() (TLSFile, error) {
	data, problem := readBounded(f.Source.Cert, maxPEM)
	if problem != "" {
		return f, errors.New(problem)
	}
	cert := pemfile.File{Name: f.Source.Cert, Data: data}
	if f.Source.Key == "" {
		bundle, err := pemfile.Certificates(cert)
		if err == nil {
			f.Content = pemfile.Content{Bundle: bundle}
		}
		return f, err
	}
	data, problem = readBounded(f.Source.Key, maxPEM)
	if problem != "" {
		return f, errors.New(problem)
	}
	pair, bundle, err := pemfile.KeyPair(cert, pemfile.File{Name: f.Source.Key, Data: data})
	if err != nil {
		return f, err
	}
	if f.served && len(pair.Leaf.DNSNames)+len(pair.Leaf.IPAddresses) == 0 {
		return f, fmt.Errorf("the certificate %s has no subject alternative names, and clients ignore the common name: reissue it with DNS names", cert.Name)
	}
	f.Content = pemfile.Content{Bundle: bundle, Pair: pair}
	return f, nil
}

// checkTLSFile reads f and records it. A renewal of secrets takes it as it was.
func (k *checker) checkTLSFile(f TLSFile) {
	s := k.c.source
	if s.renewal {
		return
	}
	f, err := f.Reread()
	if err != nil {
		k.fault(f.Key, "%v", err)
		return
	}
	s.tlsFiles = append(s.tlsFiles, f)
}

// checkRoots checks a PEM file of certificates.
func (k *checker) checkRoots(path, file string) {
	if file != "" {
		k.checkTLSFile(TLSFile{Key: path, Source: pemfile.Source{Cert: file}})
	}
}

// checkPair checks a client's or the admin address's certificate and key, both or neither given.
func (k *checker) checkPair(certPath, cert, keyPath, key string) {
	switch {
	case cert == "" && key == "":
	case cert == "":
		k.fault(certPath, "is missing: a key requires a matching certificate")
	case key == "":
		k.fault(keyPath, "is missing: a certificate requires a matching key")
	default:
		k.checkPairFiles(TLSFile{Key: certPath, Source: pemfile.Source{Cert: cert, Key: key}}, keyPath)
	}
}

// checkPairFiles is checkTLSFile, but reports a key file that cannot be read at keyPath.
func (k *checker) checkPairFiles(f TLSFile, keyPath string) {
	if k.c.source.renewal {
		return
	}
	_, certProblem := readBounded(f.Source.Cert, maxPEM)
	k.report(f.Key, certProblem)
	_, keyProblem := readBounded(f.Source.Key, maxPEM)
	k.report(keyPath, keyProblem)
	if certProblem == "" && keyProblem == "" {
		k.checkTLSFile(f)
	}
}

// IsServed reports whether the file is in tls.certificates.
func (f TLSFile) IsServed() bool { return f.served }
