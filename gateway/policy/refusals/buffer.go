package refusals

import (
	"hash/maphash"
	"sync"
)

// This file has the part that requests touch.

const (
	shards = 16

	// A shard asks to be emptied at crowded subjects. At full, it counts new ones in the rest.
	crowded = 512
	full    = 4 * crowded
)

var seed = maphash.MakeSeed()

// buffer counts refusals by a fingerprint of their subject. It keeps the subjects, so that most refusals need not describe theirs.
type buffer struct {
	shards    [shards]shard
	isCrowded chan struct{}
}

type shard struct {
	mu       sync.Mutex
	counters map[uint64]*counter
	_        [48]byte // padding to a cache line
}

type counter struct {
	Subject
	adapted int64 // see Span
	count   uint64
}

// Repeat counts a refusal if it knows the subject with that fingerprint. Otherwise it returns false, and Add must follow.
func (b *buffer) Repeat(fingerprint uint64) bool {
	s := &b.shards[fingerprint%shards]
	s.mu.Lock()
	c := s.counters[fingerprint]
	if c != nil {
		c.count++
	}
	s.mu.Unlock()
	return c != nil
}

// Add counts a refusal. It keeps the subject's strings. adapted is as in Span, and must be part of the fingerprint.
func (b *buffer) Add(fingerprint uint64, subject Subject, adapted int64) {
	s := &b.shards[fingerprint%shards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.counters) >= crowded {
		select {
		case b.isCrowded <- struct{}{}:
		default:
		}
	}
	if len(s.counters) >= full {
		subject = Subject{Cause: subject.rest()}
		fingerprint = maphash.Comparable(seed, subject.Cause)
	}
	c := s.counters[fingerprint]
	if c == nil {
		if s.counters == nil {
			s.counters = map[uint64]*counter{}
		}
		c = &counter{Subject: subject, adapted: adapted}
		s.counters[fingerprint] = c
	}
	c.count++
}

// Crowded gets a value when Collect should not wait for its usual time.
func (b *buffer) Crowded() <-chan struct{} { return b.isCrowded }

// drain visits and resets the counters that aren't 0. It forgets the subjects of crowded shards, or of all.
func (b *buffer) drain(forgetAll bool, visit func(*counter)) {
	var taken []counter
	for i := range b.shards {
		s := &b.shards[i]
		taken = taken[:0]
		s.mu.Lock()
		for _, c := range s.counters {
			if c.count > 0 {
				taken = append(taken, *c)
				c.count = 0
			}
		}
		if forgetAll || len(s.counters) >= crowded {
			s.counters = nil
		}
		s.mu.Unlock()
		for j := range taken {
			visit(&taken[j])
		}
	}
}
