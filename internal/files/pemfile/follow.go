package pemfile

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"weir/internal/files/filewatch"
)

// ChangedWarning is the log message for each of a changed file's [Bundle.Warnings].
const ChangedWarning = "changed certificate file needs attention"

// FollowRoots loads a CA file and follows it. A change that cannot be used is logged once and ignored.
func FollowRoots(path string, log *slog.Logger) (*filewatch.Value[x509.CertPool], error) {
	read := func() (Content, error) {
		data, err := filewatch.Read("CA", path)
		if err != nil {
			return Content{}, err
		}
		bundle, err := Certificates(File{Name: path, Data: data})
		if err != nil {
			return Content{}, fmt.Errorf("CA: %w", err)
		}
		return Content{Bundle: bundle}, nil
	}
	return follow("CA", Source{Cert: path}, log, read, func(c Content) *x509.CertPool { return c.Bundle.Pool() })
}

// FollowKeyPair loads a certificate chain with its key and follows both files. A change that cannot be used, such as
// a certificate whose key is not written yet, is logged once and ignored. kind names the pair in the log.
func FollowKeyPair(kind, cert, key string, log *slog.Logger) (*filewatch.Value[tls.Certificate], error) {
	read := func() (Content, error) {
		certData, err := filewatch.Read("certificate", cert)
		if err != nil {
			return Content{}, err
		}
		keyData, err := filewatch.Read("key", key)
		if err != nil {
			return Content{}, err
		}
		pair, bundle, err := KeyPair(File{Name: cert, Data: certData}, File{Name: key, Data: keyData})
		return Content{Bundle: bundle, Pair: pair}, err
	}
	return follow(kind, Source{Cert: cert, Key: key}, log, read, func(c Content) *tls.Certificate { return c.Pair })
}

func follow[T any](
	kind string, source Source, log *slog.Logger, read func() (Content, error), value func(Content) *T,
) (*filewatch.Value[T], error) {
	var latest atomic.Pointer[Bundle] // nil before the first load
	load := func() (*T, error) {
		content, err := read()
		if err != nil {
			previous, ok := Kept(source)
			if !ok || latest.Load() != nil {
				return nil, err
			}
			content = previous
		}
		latest.Store(content.Bundle)
		return value(content), nil
	}
	report := func(_ *T, err error) {
		if err != nil {
			log.Error("changed "+kind+" cannot be used, keeping the previous one", "error", err)
			return
		}
		for _, warning := range latest.Load().Warnings(time.Now()) {
			log.Warn(ChangedWarning, "warning", warning)
		}
		log.Info(kind+" reloaded", "file", source.Cert)
	}
	return filewatch.NewValue(source.Paths(), load, report)
}
