package outlook

import (
	"cmp"
	"encoding/binary"
	"slices"

	"weir/gateway/policy/quota"
)

// Every gateway knows a shared count, and needs the others only to learn of keys. So with many keys, a regular update lists those
// that it follows, and the reply has only the fullest of the others. Older versions take the list for checksums, and send everything.

const (
	newsCall = 1   // first byte of such a call; a tag of 8 bytes follows for each bucket
	maxNews  = 200 // readings in a reply
)

// tagOf identifies a bucket under one variant of its policy.
func tagOf(r *quota.Reading) uint64 { return r.Hash.Lo ^ (r.Identity + r.Variant) }

func encodeNewsCall(followed []quota.Reading) []byte {
	call := append(make([]byte, 0, 1+8*len(followed)), newsCall)
	for i := range followed {
		call = binary.BigEndian.AppendUint64(call, tagOf(&followed[i]))
	}
	return call
}

// news returns the last readings of the fullest buckets that are not among the tags.
func (h *history) news(tags []byte) sheet {
	isFollowed := make(map[uint64]bool, len(tags)/8)
	for ; len(tags) >= 8; tags = tags[8:] {
		isFollowed[binary.BigEndian.Uint64(tags)] = true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	var others []*track
	for _, t := range h.Tracks {
		if !isFollowed[tagOf(&t.Last)] {
			others = append(others, t)
		}
	}
	slices.SortFunc(others, func(a, b *track) int { return cmp.Compare(b.rank(), a.rank()) })
	s := sheet{Since: h.Since}
	for _, t := range others[:min(len(others), maxNews)] {
		s.Readings = append(s.Readings, t.Last)
	}
	return s
}
