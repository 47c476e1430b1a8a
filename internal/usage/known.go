package usage

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
)

// rank says which of a meter's places a payer may take. A flood of one rank cannot take those of another.
type rank uint8

const (
	stranger    rank = iota // the places of SetPayers, which every payer tries first
	partlyNamed             // the configuration names some of its values
	named                   // the configuration names all of them
	earlier                 // an earlier month has it
	ranks
)

// known is the payers that a flood must not crowd out. Its contents never change.
type known struct {
	values  map[Payer]bool // each with one dimension
	earlier []uint64       // sorted digests
}

func (k *known) empty() bool { return len(k.values) == 0 && len(k.earlier) == 0 }

func (k *known) rank(p Payer) rank {
	if len(k.earlier) > 0 {
		if _, found := slices.BinarySearch(k.earlier, p.Digest()); found {
			return earlier
		}
	}
	var values, matches int
	for pair := range strings.SplitSeq(string(p), "\t") {
		values++
		if k.values[Payer(pair)] {
			matches++
		}
	}
	switch matches {
	case 0:
		return stranger
	case values:
		return named
	}
	return partlyNamed
}

// places returns how many more places a rank has than strangers have.
func (k *known) places(r rank) int {
	if r == earlier {
		return len(k.earlier)
	}
	return len(k.values)
}

// Digest returns a short hash of p that is the same on all gateways, and under all plans.
func (p Payer) Digest() uint64 {
	p, _ = p.CutPlan()
	sum := sha256.Sum256(append(make([]byte, 0, 256), p...))
	return binary.BigEndian.Uint64(sum[:])
}

// SetNamed keeps places for the payers that have one of these stored values, by dimension. Those that have nothing but such values get
// as many further places as SetPayers gives, and one for each value. Those that also have other values get as many again.
func (m *Meter) SetNamed(values map[string][]string) {
	set := map[Payer]bool{}
	for dimension, list := range values {
		for _, value := range list {
			set[Payer(dimension+"="+value)] = true
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known.values = set
}

// SetEarlier keeps a place for each payer with one of these digests. The meter keeps the slice.
func (m *Meter) SetEarlier(digests []uint64) {
	slices.Sort(digests)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known.earlier = digests
}
