package request

import (
	"fmt"
	"strings"

	"weir/internal/config"
)

// This file is about dimensions that list several sources. An application may read any of them, so their values must agree.

// compileList makes d read the given sources.
func (s *Rules) compileList(d *Dimension, list []string) error {
	d.from = fromList
	d.sources = new([]Dimension)
	var meaning strings.Builder
	common := OnlyJSON | OnlyForm
	for _, from := range list {
		source, err := s.NewDimension(&config.Dimension{From: from, Normalize: d.normalizes})
		if err != nil {
			return err
		}
		*d.sources = append(*d.sources, *source)
		fmt.Fprintf(&meaning, "%d:%q,", source.from, source.arg)
		if source.readsBody {
			d.readsBody = true
			common &= source.formats
		}
	}
	d.arg = meaning.String()
	if d.readsBody {
		d.formats = common
	}
	return nil
}

// hasRivalSources reports whether the head of a request can give d two values.
func (d *Dimension) hasRivalSources() bool {
	if d.sources == nil {
		return false
	}
	inHead := 0
	for _, source := range *d.sources {
		if !source.readsBody {
			inHead++
		}
	}
	return inHead > 1
}

// listValue returns the first value among d's sources, and whether all others that have one agree with it.
func (d *Dimension) listValue(r *Request) (value string, isAgreed bool) {
	for i := range *d.sources {
		switch v := r.Value(&(*d.sources)[i]); {
		case value == "":
			value = v
		case v != "" && v != value:
			return value, false
		}
	}
	return value, true
}

// ValueInHead returns the value that a dimension has before the body is read, or "". Only a list of sources can have one.
func (d *Dimension) ValueInHead(r *Request) (value string) {
	if d.sources != nil {
		value, _ = d.listValue(r)
	}
	return value
}

func (d *Dimension) disagreement() string {
	return "the sources of " + d.Name + " have different values"
}
