package addrlist

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/net/iprange"
)

const (
	// MaxAddresses bounds the total length of all different lists, each of which holds a reference to each of its addresses.
	MaxAddresses = 20_000_000
	// MaxShown is the length of the longest file whose addresses appear in a view of the configuration.
	MaxShown = 10_000
)

// Files has the parsed files by the items that name them, such as file:banned.txt.
type Files map[string]*File

// Prefixes returns a list with the ranges of its files in CIDR notation, also those that are single addresses.
func (files Files) Prefixes(items []string) (all []string) {
	for _, item := range items {
		if files[item] == nil {
			all = append(all, item)
			continue
		}
		for _, text := range files[item].Addresses {
			p, _ := iprange.Parse(text) // The file is valid.
			all = append(all, p.String())
		}
	}
	return all
}

// List is a list that names at least one file.
type List struct {
	Addresses *[]string // It has the content of each file in place of its item.

	items []string
	files Files
}

// Shown returns the addresses, but with its item in place of each file that has more than most addresses.
func (l *List) Shown(most int) (shown []string) {
	rest := *l.Addresses
	for _, item := range l.items {
		n := l.length(item)
		if n > most {
			shown = append(shown, item)
		} else {
			shown = append(shown, rest[:n]...)
		}
		rest = rest[n:]
	}
	return shown
}

// Origin returns the index of the item behind Shown(MaxShown)[i]. If that address is from a file, it also returns file:line.
func (l *List) Origin(i int) (item int, place string) {
	for item, text := range l.items {
		switch f := l.files[text]; {
		case f == nil || len(f.Addresses) > MaxShown:
			if i == 0 {
				return item, ""
			}
			i--
		case i < len(f.Addresses):
			return item, fmt.Sprintf("%s:%d", f.Name, f.lines[i])
		default:
			i -= len(f.Addresses)
		}
	}
	return len(l.items), ""
}

// Index returns where the addresses of an item begin in Addresses.
func (l *List) Index(item int) (i int) {
	for _, text := range l.items[:item] {
		i += l.length(text)
	}
	return i
}

func (l *List) length(item string) int {
	if f := l.files[item]; f != nil {
		return len(f.Addresses)
	}
	return 1
}

// Lists holds the lists of one configuration. A nil Lists has none. It is safe for concurrent use once it is filled.
type Lists struct {
	files   Files
	byItems map[string]*List
	byPath  map[string]*List
	byFirst map[*string]*List // The key points to the list's first address.
	total   int
}

// NewLists returns an empty collection, whose lists can name the given files.
func NewLists(files Files) *Lists {
	return &Lists{files: files, byItems: map[string]*List{}, byPath: map[string]*List{}, byFirst: map[*string]*List{}}
}

// Add returns the list of the key at path, or nil if its items name no file. With asPrefixes, see [Files.Prefixes].
func (ls *Lists) Add(path string, items []string, asPrefixes bool) (*List, error) {
	if !slices.ContainsFunc(items, func(item string) bool { return ls.files[item] != nil }) {
		return nil, nil
	}
	key := fmt.Sprint(asPrefixes, strings.Join(items, "\x00"))
	if l := ls.byItems[key]; l != nil {
		ls.byPath[path] = l
		return l, nil
	}
	l := &List{items: items, files: ls.files}
	length := l.Index(len(items))
	ls.total += length
	if ls.total > MaxAddresses {
		return nil, fmt.Errorf("the address lists exceed the limit of %d entries: lists that differ count separately, "+
			"so use the same list on each route, or move the long file to the listener", MaxAddresses)
	}
	var addresses []string
	if asPrefixes {
		addresses = ls.files.Prefixes(items)
	} else {
		addresses = ls.files.join(items, length)
	}
	l.Addresses = &addresses
	ls.byItems[key] = l
	ls.byPath[path] = l
	if length > 0 {
		ls.byFirst[&addresses[0]] = l
	}
	return l, nil
}

func (files Files) join(items []string, length int) []string {
	if len(items) == 1 && length > 0 {
		return slices.Clip(files[items[0]].Addresses)
	}
	all := make([]string, 0, length)
	for _, item := range items {
		if f := files[item]; f != nil {
			all = append(all, f.Addresses...)
		} else {
			all = append(all, item)
		}
	}
	return all
}

// At returns the list of the key at path, or nil.
func (ls *Lists) At(path string) *List {
	if ls == nil {
		return nil
	}
	return ls.byPath[path]
}

// Shorten returns [List.Shown] for the addresses of one of the lists, and any other slice as it is.
func (ls *Lists) Shorten(addresses []string, most int) []string {
	if ls == nil || len(addresses) == 0 {
		return addresses
	}
	if l := ls.byFirst[&addresses[0]]; l != nil && len(*l.Addresses) == len(addresses) {
		return l.Shown(most)
	}
	return addresses
}
