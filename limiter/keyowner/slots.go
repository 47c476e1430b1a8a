package keyowner

import "slices"

const slotBits = 12

// slots divides the keys of all tables among the members. A slot belongs to the member with the highest hash for it, which is
// rendezvous hashing. So a change of the members moves only the slots that it must.
type slots struct {
	all     [1 << slotBits]slot
	members []*Link
}

type slot struct {
	owner   *Link // by this gateway's view
	settled *Link // This gateway is known to have the slot's buckets. It is nil while they are moving.
	duty    duty

	heirs    []*Link // peers that may own the slot next, and get its changes
	copiedTo []*Link // those of them that have got all its buckets
}

// isCopied reports whether the slot's new owner lacks only the latest changes.
func (s *slot) isCopied() bool { return slices.Contains(s.copiedTo, s.owner) }

// rank is a gateway's hash for a slot.
func (l *Link) rank(slot int) uint64 { return mix(l.id + uint64(slot)) }

// duty says what a gateway must send when a slot has another owner.
type duty uint8

const (
	noDuty       duty = iota
	mustMerge         // Its buckets may have units that the owner's lack.
	mustHandOver      // Its buckets are the true ones.
)

func (s *slots) of(k Key) *slot { return &s.all[mix(k.Hi^k.Lo)>>(64-slotBits)] }

// assign gives each slot its owner. Without members, the last gateway to leave keeps its keys.
func (s *slots) assign(members []*Link, self *Link) {
	added, removed := missingFrom(s.members, members), missingFrom(members, s.members)
	hadMembers := len(s.members) > 0
	s.members = members
	if hadMembers && len(added)+len(removed) == 0 {
		return
	}
	for i := range s.all {
		owner, rivals := s.all[i].owner, added
		if !hadMembers || slices.Contains(removed, owner) {
			owner, rivals = nil, members
		}
		for _, l := range rivals {
			if owner == nil || l.rank(i) > owner.rank(i) {
				owner = l
			}
		}
		if owner == nil {
			owner = self
		}
		s.all[i].owner = owner
	}
}

// missingFrom returns the links that list lacks.
func missingFrom(list, links []*Link) []*Link {
	return slices.DeleteFunc(slices.Clone(links), func(l *Link) bool { return slices.Contains(list, l) })
}
