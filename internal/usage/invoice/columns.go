package invoice

import (
	"encoding/json"
	"maps"
	"slices"
)

// maxDetailColumns bounds the width of an export. With more names than that, one column holds the details as JSON.
const maxDetailColumns = 64

// extraColumns are the columns of an export that describe a whole invoice. Each exists only if some invoice needs it.
type extraColumns struct {
	due     bool
	details []string
}

func extraColumnsOf(invoices []Invoice) (x extraColumns) {
	all := map[string]string{}
	for _, in := range invoices {
		x.due = x.due || in.Due != ""
		maps.Copy(all, in.Details)
	}
	x.details = slices.Sorted(maps.Keys(all))
	return x
}

func (x extraColumns) header() (names []string) {
	if x.due {
		names = append(names, "due")
	}
	if len(x.details) > maxDetailColumns {
		return append(names, "details")
	}
	for _, name := range x.details {
		names = append(names, "details."+name)
	}
	return names
}

func (x extraColumns) cells(in *Invoice) (cells []string) {
	if x.due {
		cells = append(cells, in.Due)
	}
	if len(x.details) > maxDetailColumns {
		text, _ := json.Marshal(in.Details) // strings can't fail
		return append(cells, string(text))
	}
	for _, name := range x.details {
		cells = append(cells, in.Details[name])
	}
	return cells
}
