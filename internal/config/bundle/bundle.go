// Package bundle is the format in which the Kubernetes controller delivers a configuration to its gateways.
//
// A bundle is a tar archive with gzip compression. It holds config.yaml and the certificates that this file names, without
// directories. The controller writes it into one Secret, and each gateway answers with a [Report] on its probe address.
package bundle

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
)

const (
	// SecretKey is the key of the Secret that holds a bundle.
	SecretKey = "config.tar.gz"
	// Main is the name of the configuration file in a bundle.
	Main = "config.yaml"
	// ReportPath is where a gateway serves its [Report].
	ReportPath = "/configz"

	// MaxPacked is the largest bundle that fits into a Secret.
	MaxPacked = 1 << 20
	// maxUnpacked bounds the archive after decompression.
	maxUnpacked = 64 << 20
)

// Report tells the controller which bundle a gateway runs. Its values come from [Files.Revision].
type Report struct {
	Applied  string `json:"applied"`
	Rejected string `json:"rejected,omitempty"` // Rejected is set if the gateway could not apply the newest bundle.
}

// Files holds the content of a bundle by file name.
type Files map[string][]byte

// Revision returns a hash of all names and contents.
func (f Files) Revision() string {
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(f)) {
		fmt.Fprintf(sum, "%q %d\n", name, len(f[name]))
		sum.Write(f[name])
	}
	return fmt.Sprintf("%x", sum.Sum(nil)[:8])
}

// Pack returns the archive. The same files always give the same bytes.
func (f Files) Pack() []byte {
	var packed bytes.Buffer
	compressed := gzip.NewWriter(&packed)
	archive := tar.NewWriter(compressed)
	// Writes to a buffer cannot fail.
	for _, name := range slices.Sorted(maps.Keys(f)) {
		_ = archive.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(f[name]))})
		_, _ = archive.Write(f[name])
	}
	_ = archive.Close()
	_ = compressed.Close()
	return packed.Bytes()
}

var fileName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,254}$`)

// Unpack reads an archive. Every name in the result is safe to join with a directory.
func Unpack(packed []byte) (Files, error) {
	compressed, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", SecretKey, err)
	}
	plain, err := io.ReadAll(io.LimitReader(compressed, maxUnpacked+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", SecretKey, err)
	}
	if len(plain) > maxUnpacked {
		return nil, fmt.Errorf("%s holds more than %d MiB", SecretKey, maxUnpacked>>20)
	}
	files := Files{}
	archive := tar.NewReader(bytes.NewReader(plain))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", SecretKey, err)
		}
		if header.Typeflag != tar.TypeReg || !fileName.MatchString(header.Name) {
			return nil, fmt.Errorf("%s holds %q, but it can hold only plain files without a directory", SecretKey, header.Name)
		}
		if files[header.Name], err = io.ReadAll(archive); err != nil {
			return nil, fmt.Errorf("read %s: %w", SecretKey, err)
		}
	}
	if files[Main] == nil {
		return nil, fmt.Errorf("%s has no %s", SecretKey, Main)
	}
	return files, nil
}
