package cache

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// PurgeKind selects how a purge matches.
type PurgeKind byte

// The kinds. Their numbers go over the wire.
const (
	PurgeURL    PurgeKind = 1 + iota // exactly that URL, all variants of all callers
	PurgePrefix                      // URLs with that prefix
	PurgeTag
	PurgeAll
)

// Purge selects responses to remove. URLs must have a scheme, a host and a normalised path.
type Purge struct {
	Kind  PurgeKind
	Value string // "" for PurgeAll
}

// maxPurge bounds the value of a purge.
const maxPurge = 16 << 10

// NewPurge validates a purge and normalises its scheme and authority.
func NewPurge(kind PurgeKind, value string) (Purge, error) {
	p := Purge{kind, value}
	var k Key
	switch kind {
	case PurgeURL:
		if err := k.setText(value); err != nil {
			return p, fmt.Errorf("purging %q: %w", value, err)
		}
		p.Value = string(k.URL())
	case PurgePrefix:
		if err := k.setText(value); err != nil {
			return p, fmt.Errorf("purging prefix %q: %w", value, err)
		}
		p.Value = string(k.URL())
	case PurgeTag:
		if value == "" || len(value) > maxTagLength || strings.ContainsAny(value, " ,\t") {
			return p, fmt.Errorf("purge tag %q: a tag must be 1 to 1024 bytes long, with no spaces or commas", value)
		}
	case PurgeAll:
		p.Value = ""
	default:
		return p, fmt.Errorf("purge: unknown kind %d", kind)
	}
	if len(p.Value) > maxPurge {
		return p, errors.New("purge: the value is too long")
	}
	return p, nil
}

// Append appends p in the form that ParsePurge reads.
func (p Purge) Append(b []byte) []byte {
	b = append(b, byte(p.Kind))
	b = binary.AppendUvarint(b, uint64(len(p.Value)))
	return append(b, p.Value...)
}

var errPurge = errors.New("malformed purge message")

// ParsePurge decodes what Append wrote, validates it like NewPurge, and returns the remaining bytes.
func ParsePurge(b []byte) (Purge, []byte, error) {
	if len(b) == 0 {
		return Purge{}, nil, errPurge
	}
	kind := PurgeKind(b[0])
	n, w := binary.Uvarint(b[1:])
	if w <= 0 || n > maxPurge || n > uint64(len(b)-1-w) {
		return Purge{}, nil, errPurge
	}
	value := string(b[1+w : 1+w+int(n)])
	p, err := NewPurge(kind, value)
	if err == nil && p.Value != value {
		err = errPurge
	}
	return p, b[1+w+int(n):], err
}

// Purge removes the responses that match p and returns their number. Matching responses still being fetched will not be stored. A
// prefix purge scans every key.
func (c *Cache) Purge(p Purge) (n int) {
	if p.Kind == PurgeURL {
		return c.drop([]byte(p.Value))
	}
	c.purges.add(p)
	switch p.Kind {
	case PurgeTag:
		for _, hash := range c.tags.with(p.Value) {
			n += c.dropVariants(hash, func(_ *resource, s *variant) bool { return slices.Contains(s.tags, p.Value) })
		}
	case PurgePrefix, PurgeAll:
		for hash, r := range c.mem.All() {
			if p.hits(r.key[:r.url], nil) {
				n += c.dropVariants(hash, func(r *resource, _ *variant) bool { return p.hits(r.key[:r.url], nil) })
			}
		}
	}
	return n
}

// hits reports whether a purge goes for a response; not for those by URL.
func (p *Purge) hits(url []byte, tags []string) bool {
	switch p.Kind {
	case PurgePrefix:
		return strings.HasPrefix(string(url), p.Value)
	case PurgeTag:
		return slices.Contains(tags, p.Value)
	}
	return p.Kind == PurgeAll
}

// remembered is how many purges are held against what was on its way when they came.
const remembered = 256

// A purgeLog remembers the latest purges that are not by URL. A fill is stored under the read lock, so that it either sees a purge or
// is there to be seen by it. A fill that more purges came after than are remembered is not stored.
type purgeLog struct {
	mu    sync.RWMutex
	seq   atomic.Uint64 // how many there have been; changes under mu
	rules [remembered]Purge
}

func (l *purgeLog) add(p Purge) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.seq.Load()
	l.rules[n%remembered] = p
	l.seq.Store(n + 1)
}

// hits reports whether a purge since the since-th goes for a response, or may.
func (l *purgeLog) hits(since uint64, url []byte, tags []string) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.hitLocked(since, url, tags)
}

// hitLocked is hits, under the lock.
func (l *purgeLog) hitLocked(since uint64, url []byte, tags []string) bool {
	n := l.seq.Load()
	if n-since > remembered {
		return true
	}
	for ; since < n; since++ {
		if l.rules[since%remembered].hits(url, tags) {
			return true
		}
	}
	return false
}

// unsafe reports whether a method may change something (RFC 9110, section 9.2.1). Methods that are not known may.
func unsafe(method string) bool {
	switch method {
	case "GET", "HEAD", "OPTIONS", "TRACE", "QUERY", "PROPFIND", "REPORT", "SEARCH":
		return false
	}
	return true
}

// Outdated appends the purges that a successful unsafe request implies (RFC 9111, section 4.4). They cover its target, and Location
// and Content-Location on the same origin.
func Outdated(dst []Purge, method string, k *Key, r Response) []Purge {
	if !unsafe(method) || r.Status() < 200 || r.Status() > 399 {
		return dst
	}
	dst = append(dst, Purge{PurgeURL, string(k.URL())})
	for _, name := range [...]string{"location", "content-location"} {
		v, ok := r.FieldValue(name, 0)
		if !ok {
			continue
		}
		var to Key
		if k.related(&to, v) && string(to.URL()) != string(k.URL()) {
			dst = append(dst, Purge{PurgeURL, string(to.URL())})
		}
	}
	return dst
}

// Invalidate purges the URLs that Outdated returns, and returns the number of responses removed. It allocates only if the target is
// stored or the response names other URLs.
func (c *Cache) Invalidate(method string, k *Key, r Response) (n int) {
	if !unsafe(method) || r.Status() < 200 || r.Status() > 399 {
		return 0
	}
	if !has(r, "location") && !has(r, "content-location") {
		return c.drop(k.URL())
	}
	for _, p := range Outdated(nil, method, k, r) {
		n += c.Purge(p)
	}
	return n
}
