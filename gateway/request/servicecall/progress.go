package servicecall

import "sync/atomic"

// FurtherCalls is how many calls of a request a pool favors after the first. Without a bound, one export would take the whole pool.
const FurtherCalls = 8

// Progress counts the calls that recent requests have made to each pool. A request may take the slot of another, whose next
// call then counts as its first. The zero value is empty. It is safe for concurrent use, and takes 512 KiB.
type Progress [1 << 16]atomic.Uint64

// The low bits of a slot have the count and the flag. The others tell requests apart.
const (
	countMask  = 0x7f
	servedFlag = 0x80
	stateMask  = countMask | servedFlag
)

// Record is a request's entry for one pool.
type Record struct {
	slot *atomic.Uint64
	tag  uint64
}

// Of returns the record of a request at a pool. pool is a hash of the pool's name.
func (p *Progress) Of(request, pool uint64) Record {
	const mixer = 0x9e3779b97f4a7c15
	hash := (request ^ pool) * mixer
	return Record{slot: &p[hash>>48], tag: hash &^ stateMask}
}

func (r Record) stateIn(slot uint64) uint64 {
	if slot&^stateMask != r.tag {
		return 0
	}
	return slot & stateMask
}

// Calls returns how many of the request's calls the pool has let in, up to 127.
func (r Record) Calls() int { return int(r.stateIn(r.slot.Load()) & countMask) }

// CountCall counts a call that the pool lets in, and returns how many came before it.
func (r Record) CountCall() (earlier int) {
	for {
		old := r.slot.Load()
		state := r.stateIn(old)
		calls := state & countMask
		if calls == countMask || r.slot.CompareAndSwap(old, r.tag|(state+1)) {
			return int(calls)
		}
	}
}

// HasBegun reports whether one of the request's calls has got a permit.
func (r Record) HasBegun() bool { return r.stateIn(r.slot.Load())&servedFlag != 0 }

// Begin notes that a call has got a permit.
func (r Record) Begin() {
	for {
		old := r.slot.Load()
		state := r.stateIn(old)
		if state&servedFlag != 0 || r.slot.CompareAndSwap(old, r.tag|state|servedFlag) {
			return
		}
	}
}
