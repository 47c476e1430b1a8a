package store

import (
	"bytes"
	"iter"

	"go.etcd.io/bbolt"
)

// Tables is a file of named tables with sorted keys. It is safe for concurrent use; transactions take turns. The name "meta" is taken.
type Tables struct{ database }

// OpenTablesUpTo opens or creates the file, with the locking and checks of [Open]. It may have any version from 1 to newest, and
// a new file has version 1. Errors call it name, and lost says what moving it away costs.
func OpenTablesUpTo(newest int64, path, name, lost string) (*Tables, error) {
	t := &Tables{database{path: path, name: name, lost: lost, newest: newest}}
	if err := t.open(); err != nil {
		return nil, err
	}
	return t, nil
}

// View runs f in a transaction that only reads.
func (t *Tables) View(f func(*Tx) error) error {
	return t.view(func(tx *bbolt.Tx) error { return f(&Tx{tx: tx}) })
}

// Update runs f in a transaction, which is durable when Update returns nil. An error of f, Put or Delete undoes it.
func (t *Tables) Update(f func(*Tx) error) error {
	return t.update(func(inner *bbolt.Tx) error {
		tx := Tx{tx: inner}
		if err := f(&tx); err != nil {
			return err
		}
		return tx.err
	})
}

// Close closes and unlocks the file.
func (t *Tables) Close() error { return t.close(nil) }

// Tx is a transaction. The keys and values that it returns are valid until it ends.
type Tx struct {
	tx  *bbolt.Tx
	err error // of the first write that failed
}

// Get returns a key's value, or nil.
func (t *Tx) Get(table string, key []byte) []byte {
	if b := t.tx.Bucket([]byte(table)); b != nil {
		return b.Get(key)
	}
	return nil
}

// Scan yields the keys that begin with prefix, in order, with their values. The table must not change meanwhile.
func (t *Tx) Scan(table string, prefix []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		if b := t.tx.Bucket([]byte(table)); b != nil {
			c := b.Cursor()
			for k, v := c.Seek(prefix); k != nil && bytes.HasPrefix(k, prefix) && yield(k, v); {
				k, v = c.Next()
			}
		}
	}
}

// Put sets a key's value.
func (t *Tx) Put(table string, key, value []byte) {
	t.write(table, func(b *bbolt.Bucket) error { return b.Put(key, value) })
}

// Delete removes the keys that begin with prefix.
func (t *Tx) Delete(table string, prefix []byte) {
	var keys [][]byte
	for key := range t.Scan(table, prefix) {
		keys = append(keys, key)
	}
	for _, key := range keys {
		t.DeleteKey(table, key)
	}
}

// DeleteKey removes one key.
func (t *Tx) DeleteKey(table string, key []byte) {
	t.write(table, func(b *bbolt.Bucket) error { return b.Delete(key) })
}

// SetVersion sets the file's version. Programs that know only lower ones then refuse the file.
func (t *Tx) SetVersion(n int64) {
	if !bytes.Equal(t.Get(string(metaName), versionKey), number(n)) {
		t.Put(string(metaName), versionKey, number(n))
	}
}

func (t *Tx) write(table string, f func(*bbolt.Bucket) error) {
	if t.err != nil {
		return
	}
	var b *bbolt.Bucket
	if b, t.err = t.tx.CreateBucketIfNotExists([]byte(table)); t.err == nil {
		t.err = f(b)
	}
}
