package reloader

import (
	"encoding/json"
	"log/slog"
	"testing"
)

func TestCopyOnAHangingDisk(t *testing.T) {
	c := newCopyFile(t.TempDir(), slog.New(slog.DiscardHandler))
	c.writing.Lock() // An earlier write hangs.
	c.save([]json.RawMessage{[]byte("1")})
	c.save(nil)
	c.save([]json.RawMessage{[]byte("3")})
	c.writing.Unlock()
	c.flush()
	if got, err := c.load(true); err != nil || len(got) != 1 || string(got[0]) != "3" {
		t.Errorf("got %s, %v; want the last version", got, err)
	}

	c.save(nil)
	c.flush()
	if got, err := c.load(true); err != nil || got != nil {
		t.Errorf("got %s, %v; want no file", got, err)
	}
}
