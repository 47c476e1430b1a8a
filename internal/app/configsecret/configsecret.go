// Package configsecret follows the Kubernetes Secret that holds a gateway's configuration, as a bundle.
//
// It unpacks the newest bundle into a private directory when asked, and remembers which revision the gateway runs.
// If the Secret is deleted or the API server is down, the last bundle stays the newest.
package configsecret

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync"
	"time"

	"weir/internal/config"
	"weir/internal/config/bundle"
	"weir/internal/remote/kubeapi"
)

// Secret is the followed Secret. It is safe for concurrent use, but calls of Load, Settle and Sweep must not overlap.
type Secret struct {
	name    string
	log     *slog.Logger
	changed chan struct{}
	end     func()
	running sync.WaitGroup

	dir    *directory
	loaded version // the bundle that the last Load unpacked
	active version

	isMissing bool // Only the watch uses it.

	mu      sync.Mutex
	hasSeen bool
	packed  []byte // the newest bundle
	report  bundle.Report
}

// version is one content of the Secret.
type version struct {
	revision string
	files    []string
}

// Follow begins to watch a Secret in the namespace of the service account in accountDir. Call Close when done.
func Follow(name, accountDir string, log *slog.Logger) (*Secret, error) {
	access, namespace := kubeapi.OfPod(accountDir)
	if access.Server == "" {
		return nil, errors.New("--config-secret works only in a Kubernetes pod: use -c FILE elsewhere")
	}
	if namespace == "" {
		return nil, fmt.Errorf("--config-secret needs the service account in %s: set automountServiceAccountToken to true in the pod spec", accountDir)
	}
	dir, err := newDirectory()
	if err != nil {
		return nil, fmt.Errorf("--config-secret: %w; set TMPDIR to a writable directory", err)
	}
	s := &Secret{name: name, log: log.With("secret", namespace+"/"+name), changed: make(chan struct{}, 1), dir: dir}
	watch := kubeapi.Watch{
		Access:   access,
		Path:     "/api/v1/namespaces/" + namespace + "/secrets",
		Selector: url.Values{"fieldSelector": {"metadata.name=" + name}}, // A Role for one name permits only this.
		Kind:     "Secret",
		Resource: "the Secret " + name + " in the namespace " + namespace,
		Log:      s.log,
		Outage:   "cannot watch the configuration Secret, so changes are delayed",
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.end = cancel
	s.running.Go(func() { kubeapi.Follow(ctx, watch, handler{s}) })
	return s, nil
}

// Close ends the watch and deletes the directory.
func (s *Secret) Close() {
	s.end()
	s.running.Wait()
	s.dir.remove()
}

// File returns the path that the configuration file is unpacked to.
func (s *Secret) File() string { return s.dir.pathOf(bundle.Main) }

// Changed signals that the Secret holds another bundle. Several changes give one signal.
func (s *Secret) Changed() <-chan struct{} { return s.changed }

// Load unpacks the newest bundle, and loads it from source, which names File. Call Settle with the outcome.
// The Inputs are nil if the bundle could not be unpacked.
func (s *Secret) Load(source config.Source) (*config.Config, *config.Inputs, error) {
	if err := s.unpack(); err != nil {
		return nil, nil, fmt.Errorf("Secret %s: %w", s.name, err) //nolint:staticcheck // Secret is the name of a kind.
	}
	source.GeneratedRoutes = true
	return source.LoadWithInputs()
}

func (s *Secret) unpack() error {
	s.mu.Lock()
	packed := s.packed
	s.mu.Unlock()

	files, err := bundle.Unpack(packed)
	if len(packed) == 0 {
		err = fmt.Errorf("the key %s is missing or empty", bundle.SecretKey)
	}
	if err != nil {
		s.loaded = version{revision: bundle.Files{bundle.SecretKey: packed}.Revision()}
		return err
	}
	s.loaded = version{revision: files.Revision()}
	for name := range files {
		s.loaded.files = append(s.loaded.files, name)
	}
	return s.dir.write(files)
}

// Settle records whether the bundle of the last Load serves requests now.
func (s *Secret) Settle(isApplied bool) {
	if isApplied {
		s.active = s.loaded
	}
	report := bundle.Report{Applied: s.active.revision}
	if s.loaded.revision != s.active.revision {
		report.Rejected = s.loaded.revision
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report = report
}

// Report returns the revisions as of the last Settle.
func (s *Secret) Report() bundle.Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.report
}

// Sweep deletes the files that neither the active nor the newest bundle has had for [KeepUnused].
// It reports whether a later call has more to delete.
func (s *Secret) Sweep(now time.Time) (hasMore bool) {
	return s.dir.sweep(now, s.active.files, s.loaded.files)
}

// object is what weir reads of a Secret.
type object struct {
	Metadata kubeapi.Metadata
	Data     map[string][]byte
}

// Meta implements kubeapi.Object.
func (o object) Meta() kubeapi.Metadata { return o.Metadata }

// handler implements kubeapi.Handler for a Secret.
type handler struct{ *Secret }

func (h handler) Watching() {}

func (h handler) Failed(error) {}

func (h handler) Listed(all []object, _ error) {
	if len(all) == 0 {
		h.Changed(object{}, true)
	}
	for _, o := range all {
		h.Changed(o, false)
	}
}

func (h handler) Changed(o object, isDeleted bool) {
	if isDeleted && !h.isMissing {
		h.log.Warn("the configuration Secret does not exist, waiting for it")
	}
	h.isMissing = isDeleted
	if isDeleted {
		return
	}
	packed := o.Data[bundle.SecretKey]
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.hasSeen && bytes.Equal(packed, h.packed) {
		return
	}
	h.hasSeen = true
	h.packed = packed
	select {
	case h.changed <- struct{}{}:
	default:
	}
}
