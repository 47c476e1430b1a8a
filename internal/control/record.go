package control

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"time"
)

// Commit is one or more changes that took effect together.
type Commit struct {
	ID       string    `json:"id" doc:"The commit's random ID, assigned by the control store."`
	Revision uint64    `json:"revision" doc:"The commit's revision, starting at 1, assigned by the control store."`
	Time     time.Time `json:"time" doc:"When the control store made the commit."`
	Author   string    `json:"author" doc:"Who made the change, usually the name of an admin token."`
	From     string    `json:"from,omitempty" doc:"The network address that the change came from."`
	Node     string    `json:"node,omitempty" doc:"The gateway that made the change."`
	Action   string    `json:"action" doc:"The type of change, such as apply."`
	Detail   string    `json:"detail,omitempty" doc:"A short description of what changed."`
	Note     string    `json:"note,omitempty" doc:"The reason given for the change."`
	Changes  []Change  `json:"changes,omitempty" doc:"The entries that changed, sorted by key."`

	record   uint64
	archived bool // see archivePrefix
}

// Change is a key's value before and after a commit. An empty value means that the key is absent.
type Change struct {
	Key     string `json:"key" doc:"The entry's key in the control store."`
	Old     string `json:"old,omitempty" doc:"The value before the commit. Omitted if the entry did not exist."`
	New     string `json:"new,omitempty" doc:"The value after the commit. Omitted if the entry was deleted."`
	Created uint64 `json:"created,omitempty" doc:"The revision that created the entry."`
}

// Entry is a key's current value.
type Entry struct {
	Key      string `json:"key" doc:"The entry's key in the control store."`
	Value    string `json:"value" doc:"The entry's stored value."`
	Revision uint64 `json:"revision" doc:"The revision that wrote the current value."`
	Created  uint64 `json:"created" doc:"The revision that created the entry."`

	record uint64 // the last one that holds the value
}

// Position says how far a gateway has read, and in which log.
type Position struct {
	Log      string `json:"log" doc:"The random ID of the control store's log. It changes whenever the 'epoch' field increases."`
	Epoch    int64  `json:"epoch" doc:"A number that increases each time the control store is restored or an operator accepts a store that lost changes."`
	Revision uint64 `json:"revision" doc:"The latest revision read from the control store."`
}

// ahead reports whether a gateway at p knows changes that one at q lacks.
func (p Position) ahead(q Position) bool {
	return p.Epoch > q.Epoch || p.Revision > q.Revision && (p.Log == q.Log || q.Revision == 0)
}

// header describes the log as of a record.
type header struct {
	Position
	Floor   uint64    `json:"floor"` // replaying from this record gives the whole state
	Trimmed time.Time `json:"trimmed,omitzero"`
	Partial bool      `json:"partial,omitempty"` // a restore has more records to write
}

// content is what a record holds: JSON, in gzip if it is long.
type content struct {
	Format int `json:"format"`
	header
	Previous string    `json:"previous,omitempty"` // hash of the record before
	Commits  []*Commit `json:"commits,omitempty"`
	Carried  []Entry   `json:"carried,omitempty"` // unchanged entries, repeated so that older records can go; and unlisted writes
}

const (
	format        = 1
	compressAbove = 4 << 10
	maxContent    = 64 << 20
	headerRoom    = 16 << 10 // left free by a commit, which must fit again under a restore's header
)

func (c content) encode() ([]byte, error) {
	c.Format = format
	text, err := json.Marshal(c)
	if err != nil || len(text) <= compressAbove {
		return text, err
	}
	if len(text) > maxContent {
		return nil, ErrTooLarge
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(text) // a buffer takes everything
	_ = w.Close()
	if packed.Len() > MaxRecord {
		return nil, ErrTooLarge
	}
	return packed.Bytes(), nil
}

func decode(r Record) (c content, err error) {
	text := r.Data
	if !bytes.HasPrefix(text, []byte("{")) {
		var z io.Reader
		if z, err = gzip.NewReader(bytes.NewReader(text)); err == nil {
			text, err = io.ReadAll(io.LimitReader(z, maxContent))
		}
	}
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	switch {
	case c.Format > format:
		return c, fmt.Errorf("%w: record %d has format %d: upgrade this gateway", ErrAway, r.N, c.Format)
	case err != nil, c.Format != format, c.Floor == 0, c.Floor > r.N, slices.Contains(c.Commits, nil):
		return c, fmt.Errorf("%w: record %d is damaged", ErrRewound, r.N)
	}
	return c, nil
}

// decodeAll is decode for each record. It uses all cores, because decoding is most of the time that a large store takes to open.
func decodeAll(records []Record) ([]content, []error) {
	contents, errs := make([]content, len(records)), make([]error, len(records))
	workers := min(len(records), runtime.GOMAXPROCS(0))
	var tasks sync.WaitGroup
	for first := range workers {
		tasks.Go(func() {
			for i := first; i < len(records); i += workers {
				contents[i], errs[i] = decode(records[i])
			}
		})
	}
	tasks.Wait()
	return contents, errs
}

func hash(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16])
}

// overhead is about what the JSON around a value takes.
const overhead = 64

func (e Entry) size() int { return overhead + len(e.Key) + len(e.Value) }

func (c Change) size() int { return overhead + len(c.Key) + len(c.Old) + len(c.New) }

func (c *Commit) size() int {
	n := 4*overhead + len(c.Note) + len(c.Detail)
	for _, ch := range c.Changes {
		n += ch.size()
	}
	return n
}

// batches splits items into runs that each fit a record.
func batches[T interface{ size() int }](items []T) (runs [][]T) {
	for len(items) > 0 {
		n, size := 1, items[0].size()
		for ; n < len(items); n++ {
			if size += items[n].size(); size > MaxRecord/2 {
				break
			}
		}
		runs, items = append(runs, items[:n]), items[n:]
	}
	return runs
}

// LogOf returns the Log of the Position that a record belongs to, or "" if the record does not tell.
func LogOf(r Record) string {
	c, _ := decode(r) // a damaged record has no position
	return c.Log
}
