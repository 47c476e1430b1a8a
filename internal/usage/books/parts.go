package books

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// Range describes consecutive records that a store has. Its JSON is a stored format.
type Range struct {
	First    uint64 `json:"first"`
	Last     uint64 `json:"last"`
	From     int64  `json:"from"` // the earliest minute of the records, in Unix seconds
	To       int64  `json:"to"`   // the latest
	Requests int64  `json:"requests"`
}

// describe adds a range that overlaps none of j.Ranges.
func (j *Journal) describe(added Range) {
	all := append(slices.Clone(j.Ranges), added)
	slices.SortFunc(all, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	j.Ranges = all[:1]
	for _, r := range all[1:] {
		before := &j.Ranges[len(j.Ranges)-1]
		if before.Last+1 != r.First {
			j.Ranges = append(j.Ranges, r)
			continue
		}
		before.Last = r.Last
		before.From = min(before.From, r.From)
		before.To = max(before.To, r.To)
		before.Requests += r.Requests
	}
}

// Described returns the numbers of j.Ranges.
func (j *Journal) Described() (numbers Numbers) {
	for _, r := range j.Ranges {
		numbers = append(numbers, [2]uint64{r.First, r.Last})
	}
	return numbers
}

// Taken returns the numbers of a journal's records.
func (js Journals) Taken(name string) Numbers {
	if j := js[name]; j != nil {
		return j.Taken
	}
	return nil
}

// Size returns the number of records.
func (js Journals) Size() (size uint64) {
	for name := range js {
		size += js.Taken(name).Size()
	}
	return size
}

// Abridged reports whether any of the journals is abridged.
func (js Journals) Abridged() bool {
	for _, j := range js {
		if j.Abridged {
			return true
		}
	}
	return false
}

// Lacks returns how many of o's records js lacks.
func (js Journals) Lacks(o Journals) (n uint64) {
	for name := range o {
		n += o.Taken(name).Minus(js.Taken(name)).Size()
	}
	return n
}

// Merge adds o's records. The ranges of a journal that overlaps are left out, because their requests can't be told apart.
func (js Journals) Merge(o Journals) {
	for name, theirs := range o {
		if js[name] == nil {
			js[name] = &Journal{Gateway: theirs.Gateway}
		}
		ours := js[name]
		overlaps := o.Taken(name).Minus(ours.Taken).Size() < o.Taken(name).Size()
		ours.Taken = js.Taken(name).Plus(theirs.Taken)
		ours.Abridged = ours.Abridged || theirs.Abridged
		if overlaps {
			continue
		}
		for _, r := range theirs.Ranges {
			ours.describe(r)
		}
	}
}

// Parts splits the records into the sets whose sums a file keeps apart. Each journal's described records are a part with the
// journal's name. The records that older versions took are the part "".
func (js Journals) Parts() map[string]Journals {
	parts := map[string]Journals{}
	for name, j := range js {
		described := j.Described()
		if len(described) > 0 {
			parts[name] = Journals{name: {Gateway: j.Gateway, Taken: described, Ranges: j.Ranges, Abridged: j.Abridged}}
		}
		older := js.Taken(name).Minus(described)
		if len(older) == 0 {
			continue
		}
		if parts[""] == nil {
			parts[""] = Journals{}
		}
		parts[""][name] = &Journal{Gateway: j.Gateway, Taken: older}
	}
	return parts
}

// ErrOverlap refuses to import sums of which a store has some, because sums can't be split into records again.
var ErrOverlap = errors.New("the usage store already has some of these records, so they would be counted twice")

// Inventory is a store that can say which records it has, and take in the history of another.
type Inventory interface {
	// Held returns those of the named journals that the store has. Without names it returns all.
	// A journal without records is being imported: queries already count some of its sums.
	Held(ctx context.Context, names ...string) (Journals, error)
	// Import adds one part of a history, unless the store has it. After an error, the same call continues the work.
	Import(ctx context.Context, h History) error
}
