package request

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// IsAddress reports whether d is the client's address, or its network.
func (d *Dimension) IsAddress() bool { return d.from == fromIP || d.from == fromClientIP }

// IsPath reports whether d is the request's path.
func (d *Dimension) IsPath() bool { return d.from == fromPath }

// IsMethod reports whether d is the request's method.
func (d *Dimension) IsMethod() bool { return d.from == fromMethod }

// IsHost reports whether d is the request's host.
func (d *Dimension) IsHost() bool { return d.from == fromHost }

// Network returns the addresses that have the same value of an address dimension as a.
func (d *Dimension) Network(a netip.Addr) netip.Prefix {
	bits := d.bits
	if d.from == fromIP {
		bits = [2]int{32, 64}
	}
	n := bits[0]
	if a.Is6() {
		n = bits[1]
	}
	p, _ := a.Prefix(n) // the length fits the family
	return p
}

// DefinesKey reports whether requests have the dimension key, and not only checks.
func (s *Rules) DefinesKey() bool { return s.Dimensions[s.Key].from != fromKey }

// Canonical returns the value that dimension i has for requests that an operator describes by text.
func (s *Rules) Canonical(i int, text string) (string, error) {
	r := Blank(s, "GET", 0)
	switch s.Dimensions[i].from {
	case fromMethod:
		return strings.ToUpper(text), nil
	case fromPath:
		if !strings.HasPrefix(text, "/") || strings.Contains(text, "?") || r.SetTarget([]byte(text)) != nil {
			return "", errors.New("not a valid path: use one such as /v1/export, without a query string")
		}
		return strings.Clone(r.Path()), nil
	}
	if d := &s.Dimensions[i]; d.listed != nil && d.orDefault(d.Normalize(text)) != d.Normalize(text) {
		return "", fmt.Errorf("dimension %s does not list this value, so the value is treated as %q: add it to the dimension's `values` list",
			d.Name, d.def)
	}
	r.Assume(i, text)
	value, _ := r.Dimension(i)
	return value, nil
}
