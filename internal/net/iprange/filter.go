package iprange

import "net/netip"

// Filter is an allow list and a deny list. A nil Filter admits every address.
type Filter struct{ allow, deny Set }

// Sets holds the parsed form of each list once, however many filters use it. A list must not change once it is in there.
type Sets map[*[]string]Set

// Filter returns the filter of two lists that [Parse] accepts, or nil if both are nil. It parses only the lists that are
// neither in s nor in previous, which may be nil.
func (s Sets) Filter(allow, deny *[]string, previous Sets) (*Filter, error) {
	if allow == nil && deny == nil {
		return nil, nil
	}
	for _, list := range []*[]string{allow, deny} {
		if _, known := s[list]; known || list == nil {
			continue
		}
		set, known := previous[list]
		if !known {
			var err error
			if set, err = ParseSet(*list); err != nil {
				return nil, err
			}
		}
		s[list] = set
	}
	return &Filter{allow: s[allow], deny: s[deny]}, nil
}

// Admits reports whether an address is in no denied range, and in an allowed one if there are any.
func (f *Filter) Admits(a netip.Addr) bool {
	return f == nil || !f.Denies(a) && f.Allows(a)
}

// Allows is Admits without the denied ranges.
func (f *Filter) Allows(a netip.Addr) bool {
	return f == nil || f.allow.isEmpty() || f.allow.Contains(a)
}

// Denies reports whether an address is in a denied range. f must not be nil.
func (f *Filter) Denies(a netip.Addr) bool { return f.deny.Contains(a) }
