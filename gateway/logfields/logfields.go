// Package logfields finds the values that the operator adds to the access log.
package logfields

import (
	"strings"

	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/net/http1"
)

// Field is one entry of telemetry.access_log.fields. It is immutable.
type Field struct {
	Name   string
	Secret bool // the log shows a hash of the value

	header     string // in lower case; "" for a dimension
	ofResponse bool
	dimension  int
}

// List holds the fields in the order of the configuration.
type List []Field

// Compile returns the list of a validated configuration.
func Compile(fields *[]config.LogField, rules *request.Rules) List {
	if fields == nil {
		return nil
	}
	var list List
	for _, c := range *fields {
		f := Field{Name: c.Name}
		if kind, name := c.Source(); kind == "dimension" {
			f.dimension = rules.Index(name)
			f.Secret = rules.Dimensions[f.dimension].Hashed
		} else {
			f.header = strings.ToLower(name)
			f.ofResponse = kind == "response_header"
			f.Secret = rules.Secrets.Field(name)
		}
		list = append(list, f)
	}
	return list
}

// Kept holds copies of a response's values by the fields' positions, because the response is gone when the line is written.
type Kept []string

// Keep copies the values that the fields take from an endpoint's response. It allocates only if there are any.
func (l List) Keep(response *http1.Head) Kept {
	var kept Kept
	for i := range l {
		if !l[i].ofResponse {
			continue
		}
		if kept == nil {
			kept = make(Kept, len(l))
		}
		kept[i] = strings.Clone(allValues(response, l[i].header))
	}
	return kept
}

// Value returns the value of field i, or "" if there is none. kept may be nil.
func (l List) Value(i int, r *request.Request, kept Kept) string {
	switch f := &l[i]; {
	case f.header == "" && r.AwaitsBody(f.dimension): // Its default would be a value that the client never sent.
		return ""
	case f.header == "":
		value, _ := r.Dimension(f.dimension)
		return value
	case !f.ofResponse:
		return allValues(r.Head, f.header)
	case kept == nil:
		return ""
	}
	return kept[i]
}

// allValues returns the lines of a header as one list.
func allValues(h *http1.Head, name string) string {
	first := h.Next(name, 0)
	if first < 0 {
		return ""
	}
	list := http1.View(h.Value(first))
	for i := h.Next(name, first+1); i >= 0; i = h.Next(name, i+1) {
		list += ", " + http1.View(h.Value(i))
	}
	return list
}
