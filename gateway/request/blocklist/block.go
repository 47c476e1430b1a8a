// Package blocklist holds the callers that an operator has blocked, and finds the block of a request. It does no I/O.
//
// A block names a range of addresses, one value of a dimension, or a pattern of paths or hosts as a route has it. A path is blocked in
// every spelling that [route.Loosen] takes for the same. The value of a secret dimension is kept as its SHA-256 digest, or as the
// keyed hash that outputs show if the operator knew only that.
package blocklist

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"
	"unicode/utf8"
	"unsafe"

	"weir/gateway/request"
	"weir/internal/base/credential"
	"weir/internal/net/iprange"
)

// Limits on blocks.
const (
	Max      = 10_000 // that have not ended
	maxValue = 1024   // bytes of a value that is stored in clear
)

// Prefix begins the control store's keys of blocks. The block's ID follows.
const Prefix = "block/"

// Holds reports whether a key of the control store is a block's.
func Holds(key string) bool { return strings.HasPrefix(key, Prefix) }

// Block is one block, as the control store keeps it in JSON.
type Block struct {
	Dimension string    `json:"dimension"` // ip for every range
	Value     string    `json:"value"`     // a range or a value; a short hash if Digest or HashKey is set
	Digest    string    `json:"digest,omitempty"`
	HashKey   string    `json:"hash_key,omitempty"` // identifies the key that Value was hashed with
	Since     time.Time `json:"since"`
	Until     time.Time `json:"until,omitzero"`
	Who       string    `json:"who,omitempty"`
	Note      string    `json:"note,omitempty"`
}

// Decode reads a stored block.
func Decode(value string) (*Block, error) {
	b := new(Block)
	if err := json.Unmarshal([]byte(value), b); err != nil {
		return nil, err
	}
	if b.Dimension == "" || b.Value == "" {
		return nil, errors.New("the block does not identify a client")
	}
	return b, nil
}

// Encode returns the block as the store keeps it.
func (b *Block) Encode() string {
	text, _ := json.Marshal(b) // New and the API keep the times within the years that JSON has
	return string(text)
}

// ID names the block in the store and the API. Blocks of the same thing have the same.
func (b *Block) ID() string {
	sum := sha256.Sum256([]byte(b.Dimension + "=" + b.Value))
	return hex.EncodeToString(sum[:8])
}

// Ended reports whether the block's time is over.
func (b *Block) Ended(now time.Time) bool { return !b.Until.IsZero() && !now.Before(b.Until) }

// Hashed reports whether Value is a hash.
func (b *Block) Hashed() bool { return b.Digest != "" || b.HashKey != "" }

// Range returns the addresses of a block of a range.
func (b *Block) Range() (netip.Prefix, bool) {
	if b.Dimension != "ip" || b.Hashed() {
		return netip.Prefix{}, false
	}
	p, err := iprange.Parse(b.Value)
	return p, err == nil
}

// Conceals reports whether Value must not be shown, because its dimension has become secret since the block was made.
// A range of several callers is no value of a dimension.
func (b *Block) Conceals(secret func(dimension string) bool) bool {
	if p, ok := b.Range(); ok && !oneCaller(p) {
		return false
	}
	return !b.Hashed() && secret(b.Dimension)
}

// Shown returns the value as outputs may show it.
func (b *Block) Shown(rules *request.Rules) string {
	if b.Conceals(rules.Secrets.Dimension) {
		return shortHash(rules, b.Value)
	}
	return b.Value
}

// Problem says why a block has no effect under these rules, or returns "".
func (b *Block) Problem(rules *request.Rules) string {
	switch i, ok := rules.Lookup(b.Dimension); {
	case !ok:
		return "the configuration has no dimension " + b.Dimension
	case b.Dimension == "route" && !rules.HasRoute(b.Value):
		return "the configuration has no route " + b.Value
	case b.Dimension == "plan" && rules.IsCallerDimension(i) && !rules.HasPlan(b.Value):
		return "the configuration has no plan " + b.Value
	}
	if b.HashKey != "" && b.HashKey != hashKeyOf(rules) {
		return "the block's hash was computed with a different key: block the hash that weir shows now, and set usage.hash_key to keep hashes stable"
	}
	return ""
}

// oneCaller reports whether a range is no more than the dimension ip tells apart.
func oneCaller(p netip.Prefix) bool { return p.IsSingleIP() || p.Addr().Is6() && p.Bits() >= 64 }

func shortHash(rules *request.Rules, value string) string {
	return string(rules.AppendHash(nil, value)[:credential.ShortHash])
}

func hashKeyOf(rules *request.Rules) string { return shortHash(rules, "weir: hash key")[1:] }

func digestOf(value string) [sha256.Size]byte {
	return sha256.Sum256(unsafe.Slice(unsafe.StringData(value), len(value))) // only read
}

// New returns the block of what an operator wrote, without its times. Errors never quote a secret value.
func New(rules *request.Rules, dimension, value string) (*Block, error) {
	i, ok := rules.Lookup(dimension)
	if !ok {
		var names []string
		for _, d := range rules.Dimensions {
			names = append(names, d.Name)
		}
		return nil, fmt.Errorf("there is no dimension %.64q: use one of %s", dimension, strings.Join(names, ", "))
	}
	d := &rules.Dimensions[i]
	value = strings.TrimSpace(value)
	switch {
	case value == "":
		return nil, fmt.Errorf("the value is missing: use %s=VALUE", dimension)
	case d.Secret && credential.IsHash(value):
		return &Block{Dimension: dimension, Value: credential.Shorten(value), HashKey: hashKeyOf(rules)}, nil
	case d.IsAddress():
		return ofAddress(rules, i, value)
	}
	var err error
	if d.IsPath() {
		if value, err = withColons(value); err != nil {
			return nil, err
		}
	}
	isPattern := IsPattern(d, value)
	value, err = rules.Canonical(i, value)
	switch {
	case err != nil:
		return nil, err
	case isPattern:
		return ofPattern(d, value)
	case d.Secret:
		return ofSecret(rules, dimension, value), nil
	case len(value) > maxValue:
		return nil, fmt.Errorf("the value is %d bytes long; the limit is %d", len(value), maxValue)
	case !utf8.ValidString(value):
		return nil, errors.New("the value is not UTF-8")
	}
	return &Block{Dimension: dimension, Value: value}, nil
}

func ofSecret(rules *request.Rules, dimension, value string) *Block {
	digest := digestOf(value)
	return &Block{Dimension: dimension, Value: shortHash(rules, value), Digest: hex.EncodeToString(digest[:])}
}

// ofAddress returns the block of a range, or of all addresses that dimension i counts as one with the given one.
func ofAddress(rules *request.Rules, i int, text string) (*Block, error) {
	d := &rules.Dimensions[i]
	p, err := iprange.Parse(text)
	if err != nil {
		return nil, err
	}
	counted := d.Network(p.Addr())
	if !strings.Contains(text, "/") {
		p = counted
	}
	if d.Secret && p.Bits() >= counted.Bits() {
		value, err := rules.Canonical(i, p.Addr().String())
		return ofSecret(rules, d.Name, value), err
	}
	if p.Addr().Is4() && p.IsSingleIP() {
		return &Block{Dimension: "ip", Value: p.Addr().String()}, nil
	}
	return &Block{Dimension: "ip", Value: p.String()}, nil
}

// Same reports whether b blocks what other does, though one may know only the value's hash or its digest.
func (b *Block) Same(other *Block, rules *request.Rules) bool {
	switch {
	case b.Dimension != other.Dimension:
		return false
	case b.Digest != "" && other.Digest != "":
		return b.Digest == other.Digest
	}
	return b.Shown(rules) == other.Shown(rules)
}
