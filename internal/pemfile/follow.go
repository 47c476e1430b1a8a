package pemfile

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"weir/internal/filewatch"
)

// ChangedWarning is the log message for each of a changed file's [Bundle.Warnings].
const ChangedWarning = "changed certificate file needs attention"

// FollowRoots loads a CA file and follows it. A change that cannot be used is logged once and ignored.
func FollowRoots(path string, log *slog.Logger) (*filewatch.Value[x509.CertPool], error) {
	return follow("CA", []string{path}, log, func() (*x509.CertPool, *Bundle, error) {
		data, err := filewatch.Read("CA", path)
		if err != nil {
			return nil, nil, err
		}
		bundle, err := Certificates(File{Name: path, Data: data})
		if err != nil {
			return nil, nil, fmt.Errorf("CA: %w", err)
		}
		return bundle.Pool(), bundle, nil
	})
}

// FollowKeyPair loads a certificate chain with its key and follows both files. A change that cannot be used, such as
// a certificate whose key is not written yet, is logged once and ignored. kind names the pair in the log.
func FollowKeyPair(kind, cert, key string, log *slog.Logger) (*filewatch.Value[tls.Certificate], error) {
	return follow(kind, []string{cert, key}, log, func() (*tls.Certificate, *Bundle, error) {
		certData, err := filewatch.Read("certificate", cert)
		if err != nil {
			return nil, nil, err
		}
		keyData, err := filewatch.Read("key", key)
		if err != nil {
			return nil, nil, err
		}
		return KeyPair(File{Name: cert, Data: certData}, File{Name: key, Data: keyData})
	})
}

func follow[T any](
	kind string, paths []string, log *slog.Logger, read func() (*T, *Bundle, error),
) (*filewatch.Value[T], error) {
	var latest atomic.Pointer[Bundle]
	load := func() (*T, error) {
		value, bundle, err := read()
		if err == nil {
			latest.Store(bundle)
		}
		return value, err
	}
	report := func(_ *T, err error) {
		if err != nil {
			log.Error("changed "+kind+" is not used, keeping the previous one", "error", err)
			return
		}
		for _, warning := range latest.Load().Warnings(time.Now()) {
			log.Warn(ChangedWarning, "warning", warning)
		}
		log.Info(kind+" picked up", "file", paths[0])
	}
	return filewatch.NewValue(paths, load, report)
}
