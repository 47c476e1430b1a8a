package analytics

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/files/statefile"
)

const (
	header    = "weir analytics 1\n" // followed by a snapshot, as gzipped gob
	savePause = time.Minute          // between two saves of a running gateway
)

// Part is another package's state. Its methods must be safe for concurrent use.
type Part interface {
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

type kept struct {
	Part
	shared bool
	blank  []byte // its encoding before it has learned anything
}

type snapshot struct {
	State *state
	Parts map[string][]byte
}

// Keep saves and loads a part with the series. A shared part is also copied from other gateways with them. Call it before Run.
func (e *Engine) Keep(name string, p Part, shared bool) {
	blank, _ := p.MarshalBinary() // Save reports an error
	e.parts[name] = kept{p, shared, blank}
}

func (e *Engine) encode(sharedOnly bool) (data []byte, err error) {
	parts := map[string][]byte{}
	for name, p := range e.parts {
		if p.shared || !sharedOnly {
			if parts[name], err = p.MarshalBinary(); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	out := bytes.NewBufferString(header)
	z, _ := gzip.NewWriterLevel(out, gzip.BestSpeed) // the level is valid
	e.mu.RLock()
	defer e.mu.RUnlock()
	err = cmp.Or(gob.NewEncoder(z).Encode(snapshot{e.state, parts}), z.Close())
	return out.Bytes(), err
}

func (e *Engine) decode(data []byte) error {
	data, ok := bytes.CutPrefix(data, []byte(header))
	if !ok {
		return errors.New("unknown file format")
	}
	z, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return err
	}
	if data, err = io.ReadAll(z); err != nil { // checks the checksum
		return err
	}
	snap := snapshot{State: newState(0)}
	if err := gob.NewDecoder(bytes.NewReader(data)).Decode(&snap); err != nil {
		return err
	}
	if was := snap.State.Interval; was != e.o.Interval {
		return fmt.Errorf("the saved baselines were learned with an analytics.interval of %s", was)
	}
	for name, data := range snap.Parts {
		if p, ok := e.parts[name]; ok {
			if err := p.UnmarshalBinary(data); err != nil {
				e.o.Log.Warn("cannot load part of the analytics state; resetting the unreadable part", "part", name, "error", err)
			}
		}
	}
	e.counter.favour(snap.State)
	e.advance(snap.State.Version.End)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.state = snap.State
	return nil
}

func (e *Engine) path() string { return filepath.Join(e.o.Dir, e.name()+".state") }

// load sets a file that it cannot use aside.
func (e *Engine) load() {
	defer close(e.loaded)
	if e.o.Dir == "" {
		return
	}
	if err := statefile.Load(e.path(), e.decode); err != nil {
		err = statefile.SetAside(e.path(), ".old", err)
		e.o.Log.Warn("cannot load the analytics state; starting over and keeping the file with an .old suffix", "file", e.path(), "error", err)
	}
}

// Save writes what was learned, and logs a failure. A gateway that has learned nothing creates no file.
func (e *Engine) Save() {
	e.saving.Lock()
	defer e.saving.Unlock()
	if e.o.Dir == "" || !e.worthSaving() {
		return
	}
	if err := e.write(); err != nil {
		e.o.Log.Warn("cannot save the analytics state: check node.data_dir", "error", err)
	}
}

// SaveSoon has Run save in the background.
func (e *Engine) SaveSoon() {
	select {
	case e.unsaved <- struct{}{}:
	default:
	}
}

func (e *Engine) saveOnRequest(ctx context.Context) {
	for ok := true; ok; ok = backoff.Sleep(ctx, savePause) {
		select {
		case <-e.unsaved:
			e.Save()
		case <-ctx.Done():
		}
	}
}

// worthSaving is false until the file has been read, so that an early stop cannot overwrite it.
func (e *Engine) worthSaving() bool {
	select {
	case <-e.loaded:
	default:
		return false
	}
	if e.version().Seen > 0 {
		return true
	}
	for _, p := range e.parts {
		if data, _ := p.MarshalBinary(); !bytes.Equal(data, p.blank) {
			return true
		}
	}
	return false
}

func (e *Engine) write() error {
	data, err := e.encode(false)
	if err != nil {
		return err
	}
	return statefile.Replace(e.path(), data)
}
