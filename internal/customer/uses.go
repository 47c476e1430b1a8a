package customer

import (
	"encoding/binary"
	"time"
)

// Uses says when keys were last used, in the form that gateways save and exchange. Each use takes UseSize bytes: the key's id,
// and a Unix time in big-endian order.
type Uses []byte

// UseSize is the size of one use.
const UseSize = idBytes + 4

// noteUse writes at most once a second, so that a busy key's memory stays in the caches of all cores.
func (k *key) noteUse(at uint32) {
	for {
		known := k.used.Load()
		if known >= at || k.used.CompareAndSwap(known, at) {
			return
		}
	}
}

func (u Uses) with(k *key) Uses {
	return binary.BigEndian.AppendUint32(append(u, k.hash[:idBytes]...), k.used.Load())
}

func (d *Directory) findID(id string) *key {
	if n, ok := parseID(id); ok {
		return d.find(n)
	}
	return nil
}

// LastUse returns when a key was last accepted, to the second. It is zero if this directory knows of no use.
func (d *Directory) LastUse(id string) time.Time {
	k := d.findID(id)
	if k == nil || k.used.Load() == 0 {
		return time.Time{}
	}
	return time.Unix(int64(k.used.Load()), 0).UTC()
}

// UsesOf returns the last uses of some keys, including those that were never used.
func (d *Directory) UsesOf(ids []string) (uses Uses) {
	for _, id := range ids {
		if k := d.findID(id); k != nil {
			uses = uses.with(k)
		}
	}
	return uses
}

// UsesSince returns the last uses that are not before a time. For the zero time, it includes the keys that were never used.
func (d *Directory) UsesSince(since time.Time) (uses Uses) {
	add := func(keys map[number]*key) {
		for _, k := range keys {
			if int64(k.used.Load()) >= since.Unix() {
				uses = uses.with(k)
			}
		}
	}
	d.writing.Lock()
	defer d.writing.Unlock()
	for i := range d.stored {
		add(d.stored[i].keys)
	}
	add(d.fileKeys())
	return uses
}

// MergeUses notes the uses of known keys, and returns those of which this directory knows a later one.
func (d *Directory) MergeUses(uses Uses) (later Uses) {
	for ; len(uses) >= UseSize; uses = uses[UseSize:] {
		k := d.find(numberAt(uses))
		if k == nil {
			continue
		}
		at := binary.BigEndian.Uint32(uses[idBytes:])
		k.noteUse(at)
		if k.used.Load() > at {
			later = later.with(k)
		}
	}
	return later
}
