package overlay

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/seal"
	"weir/internal/files/store"
)

// keyring holds the keys that seal and open values.
type keyring struct {
	secret  []byte     // the node's
	sealing *seal.Keys // nil: the gateways share a store but no key
	opening *seal.Keys
}

func newKeyring(conf *config.Config, secret []byte) keyring {
	own, cluster, node := conf.Control.Keys(), conf.Cluster.ClusterKeys(), [][]byte{secret}
	if conf.Control.Backend() == "file" {
		keys := seal.New(slices.Concat(own, node, cluster)...)
		return keyring{secret, keys, keys}
	}
	return keyring{secret, seal.New(slices.Concat(own, cluster)...), seal.New(slices.Concat(own, cluster, node)...)}
}

// open returns a value's clear text, or nil for an empty value.
func (k keyring) open(key, value string) ([]byte, error) {
	text, err := k.opening.Open(key, value)
	if text == "" {
		return nil, err
	}
	return []byte(text), nil
}

// same reports whether two values have the same text, however they are sealed.
func (k keyring) same(key, a, b string) bool {
	x, errA := k.opening.Open(key, a)
	y, errB := k.opening.Open(key, b)
	return a == b || errA == nil && errB == nil && x == y
}

// Reseal returns the values of state that an older key has sealed, sealed with the current one. It returns no more than fit a commit.
func (l *Layer) Reseal(state *control.State) map[string]string {
	values, size := map[string]string{}, 0
	for e := range state.Entries("") {
		if l.keys.sealing != nil && l.keys.opening.Stale(e.Value) {
			if size += len(e.Key) + len(e.Value); size > control.MaxRecord/4 {
				break
			}
			if text, err := l.keys.opening.Open(e.Key, e.Value); err == nil {
				values[e.Key], _ = l.keys.sealing.Seal(e.Key, text) // there is a key
			}
		}
	}
	return values
}

// NeedsSecret reports whether some of the new values can be opened only with the node's secret.
func (l *Layer) NeedsSecret(values map[string]string) bool {
	for _, value := range values {
		if seal.Sealed(value) {
			return l.Base.Control.Backend() == "file" && len(l.Base.Control.SealKeys) == 0
		}
	}
	return false
}

// Offline is [New] without a running gateway. It reads the node's secret if there is one, and writes nothing.
func Offline(base *config.Config, state *control.State) *Layer {
	var secret [16]byte
	if _, err := os.Stat(filepath.Join(base.Node.DataDir, "secret")); err == nil {
		secret, _ = store.Secret(base.Node.DataDir, secret) // without it, sealed values are misfits
	}
	return New(base, state, secret[:], nil)
}

// Undecrypted returns the misfits that no key of this gateway opens.
func (l *Layer) Undecrypted() (entries []control.Entry) {
	for _, key := range slices.Sorted(maps.Keys(l.misfits)) {
		e := l.State.Get(key)
		if _, err := l.keys.open(key, e.Value); err != nil {
			entries = append(entries, e)
		}
	}
	return entries
}

// StillUndecrypted reports whether the store still has an entry from Undecrypted, and no key opens it.
func (l *Layer) StillUndecrypted(e control.Entry) bool {
	_, err := l.keys.open(e.Key, e.Value)
	return err != nil && l.State.Get(e.Key).Value == e.Value
}
