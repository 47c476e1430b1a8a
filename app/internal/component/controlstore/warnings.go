package controlstore

import (
	"slices"
	"strings"

	"weir/internal/api"
)

// Warnings returns this gateway's warnings about the store, except the failures that Self reports. It asks no server.
func (s *Store) Warnings() []string {
	v, _ := s.view(nil, api.ControlQuery{Local: true}) // only asking can fail
	self := s.Self()
	repeats := func(warning, failure string) bool {
		return failure != "" && strings.HasSuffix(warning, strings.Join(strings.Fields(failure), " "))
	}
	return slices.DeleteFunc(v.Warnings, func(w string) bool { return repeats(w, self.Error) || repeats(w, self.FileError) })
}
