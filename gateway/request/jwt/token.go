package jwt

import (
	"cmp"
	"encoding/json"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"
)

// The claims of a Token may take maxClaims bytes, and claimsPerByte more for each byte of its text. Its lists may take as much
// again. Claims repeat the names above them, so without a bound a token of 8 KiB could take megabytes.
const (
	maxClaims     = 32 << 10
	claimsPerByte = 4
)

// maxCompoundDepth is how deep lists and objects are noted for [Token.IsCompound].
const maxCompoundDepth = 8

// Token holds the claims of a verified token. It is immutable.
type Token struct {
	claims   []claim  // sorted by path, no two alike
	lists    []claim  // of strings, which are joined by listSeparator
	compound []string // the paths of objects, and of lists that are not one scalar
	weight   int64    // bytes it takes

	ring *keyring  // that verified it
	end  time.Time // its exp with the leeway; zero: none
}

// claim is a scalar somewhere in a token.
type claim struct{ path, value string }

// Claim returns a scalar claim as text. Numbers and bools appear as in JSON, and integers up to 2^53 as plain digits. Dots select
// nested claims, as in "realm.tenant". If that is ambiguous, the least nested value wins, then the one with longer outer names. A
// list of one scalar counts as that scalar. Claim returns false for missing, empty and null claims, objects and other lists. It does
// not allocate.
func (t *Token) Claim(name string) (string, bool) {
	i, ok := slices.BinarySearchFunc(t.claims, name, func(c claim, name string) int { return strings.Compare(c.path, name) })
	if !ok {
		return "", false
	}
	return t.claims[i].value, true
}

// IsCompound reports whether a claim has content that Claim can't return: several items, or an object. It does not allocate.
func (t *Token) IsCompound(name string) bool {
	if !slices.Contains(t.compound, name) {
		return false
	}
	_, found := t.Claim(name) // another claim may have the same path
	return !found
}

// listSeparator stands between the items of a list. An item that has it is left out.
const listSeparator = "\x00"

// Has reports whether a claim is value, or is a list with that string. An empty value stands for any. It does not allocate.
func (t *Token) Has(name, value string) bool {
	if got, ok := t.Claim(name); ok {
		return value == "" || got == value
	}
	for _, l := range t.lists {
		if l.path != name {
			continue
		}
		for item := range strings.SplitSeq(l.value, listSeparator) {
			if value == "" || item == value {
				return true
			}
		}
	}
	return false
}

// Items returns the strings of a claim that is a list.
func (t *Token) Items(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, l := range t.lists {
			if l.path != name {
				continue
			}
			for item := range strings.SplitSeq(l.value, listSeparator) {
				if !yield(item) {
					return
				}
			}
		}
	}
}

// AppendScopes appends the token's scopes. They are in the claim scope or scp, as a list or separated by spaces.
func (t *Token) AppendScopes(dst []string) []string {
	for _, name := range [...]string{"scope", "scp"} {
		text, _ := t.Claim(name)
		if i := slices.IndexFunc(t.lists, func(l claim) bool { return l.path == name }); i >= 0 {
			text = t.lists[i].value
		}
		for scope := range strings.FieldsFuncSeq(text, func(c rune) bool { return c <= ' ' || c == 0x7f }) {
			dst = append(dst, scope)
		}
	}
	return dst
}

// leaf is a claim on its way into a Token.
type leaf struct {
	claim
	depth int
}

// flattener collects the scalars of a claims set.
type flattener struct {
	path   []byte
	leaves []leaf
	room   int

	lists        []claim
	listBytes    int
	maxListBytes int // further lists are left out

	compound      []string
	compoundBytes int
}

// newToken returns the token with these claims, whose text has size bytes. It keeps nothing of them.
func newToken(claims map[string]any, size int) (*Token, bool) {
	room := maxClaims + claimsPerByte*size
	f := flattener{room: room, maxListBytes: room}
	if !f.object(claims, 1) {
		return nil, false
	}
	// Stable: at one depth the order of object counts.
	slices.SortStableFunc(f.leaves, func(a, b leaf) int {
		return cmp.Or(strings.Compare(a.path, b.path), cmp.Compare(a.depth, b.depth))
	})
	f.leaves = slices.CompactFunc(f.leaves, func(a, b leaf) bool { return a.path == b.path })

	var text strings.Builder // one allocation for all strings
	for _, l := range f.leaves {
		text.WriteString(l.path)
		text.WriteString(l.value)
	}
	t := &Token{claims: make([]claim, len(f.leaves))}
	rest := text.String()
	for i, l := range f.leaves {
		n := len(l.path)
		t.claims[i] = claim{rest[:n], rest[n : n+len(l.value)]}
		rest = rest[n+len(l.value):]
	}
	t.weight = int64(unsafe.Sizeof(*t)) + int64(len(t.claims))*int64(unsafe.Sizeof(claim{})) + int64(text.Cap())
	t.lists = f.lists
	t.compound = f.compound
	t.weight += int64(f.listBytes + f.compoundBytes)
	return t, true
}

// list adds the strings of a list.
func (f *flattener) list(items []any) {
	var texts []string
	for _, item := range items {
		if text, _ := item.(string); text != "" && !strings.Contains(text, listSeparator) {
			texts = append(texts, text)
		}
	}
	joined := strings.Join(texts, listSeparator)
	size := len(f.path) + len(joined) + int(unsafe.Sizeof(claim{}))
	if joined != "" && f.listBytes+size <= f.maxListBytes {
		f.listBytes += size
		f.lists = append(f.lists, claim{string(f.path), joined})
	}
}

// object adds what is in m, longer names before their own beginnings. It reports whether there was room.
func (f *flattener) object(m map[string]any, depth int) bool {
	names := slices.Sorted(maps.Keys(m))
	slices.Reverse(names)
	outer := len(f.path)
	for _, name := range names {
		f.path = append(f.path, name...)
		if !f.value(m[name], depth) {
			return false
		}
		f.path = f.path[:outer]
	}
	return true
}

// noteCompound adds the current path to the compound claims. It reports whether there was room.
func (f *flattener) noteCompound(depth int) bool {
	if depth > maxCompoundDepth {
		return true
	}
	size := len(f.path) + int(unsafe.Sizeof(""))
	f.room -= size
	f.compoundBytes += size
	f.compound = append(f.compound, string(f.path))
	return f.room >= 0
}

func isScalar(v any) bool {
	switch v.(type) {
	case map[string]any, []any:
		return false
	}
	return true
}

func (f *flattener) value(v any, depth int) bool {
	var text string
	switch v := v.(type) {
	case map[string]any:
		if len(v) > 0 && !f.noteCompound(depth) {
			return false
		}
		f.path = append(f.path, '.')
		return f.object(v, depth+1)
	case []any:
		f.list(v)
		if len(v) == 1 && isScalar(v[0]) {
			return f.value(v[0], depth)
		}
		return len(v) == 0 || f.noteCompound(depth)
	case string:
		text = v
	case bool:
		text = strconv.FormatBool(v)
	case json.Number:
		text = plain(v)
	}
	if text == "" {
		return true
	}
	if f.room -= len(f.path) + len(text) + int(unsafe.Sizeof(claim{})); f.room < 0 {
		return false
	}
	f.leaves = append(f.leaves, leaf{claim{string(f.path), text}, depth})
	return true
}

// plain writes an integer without exponent and fraction, as far as a double holds it exactly; other numbers stay as they are.
func plain(n json.Number) string {
	const exact = 1 << 53
	if !strings.ContainsAny(string(n), ".eE") {
		return string(n)
	}
	f, err := n.Float64()
	if i := int64(f); err == nil && -exact <= f && f <= exact && float64(i) == f {
		return strconv.FormatInt(i, 10)
	}
	return string(n)
}
