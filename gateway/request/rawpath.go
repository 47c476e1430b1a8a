package request

import (
	"strings"

	"weir/internal/match/route"
	"weir/internal/match/routing"
)

// IrregularPath is a path that ordinary routes change or refuse, and that a route with raw_path passes on. It is immutable.
type IrregularPath struct {
	routing.RawPath

	Normal, Resolved string // An ordinary route has these as NormalPath and SentPath.
	Fault            error  // If it is not nil, an ordinary route refuses the path.
}

// irregularPath returns nil for a path that all routes treat alike. normal, resolved and fault are what ordinary routes make of it.
func irregularPath(sent, normal, resolved string, fault error) *IrregularPath {
	if fault == nil && resolved == sent && !strings.Contains(normal, route.EncodedSlash) {
		return nil
	}
	raw, err := routing.NewRawPath(strings.Clone(sent))
	if err != nil {
		return nil
	}
	return &IrregularPath{RawPath: raw, Normal: strings.Clone(normal), Resolved: strings.Clone(resolved), Fault: fault}
}

// Fold returns a normalized path as limits see it.
func (s *Rules) Fold(path string) string {
	if s.keepEscapes {
		return path
	}
	return route.Fold(path)
}

// MayPassRaw reports whether a route with raw_path could accept the path of a target.
func (s *Rules) MayPassRaw(target string) bool {
	if !s.HasRawPaths {
		return false
	}
	path, _, _ := strings.Cut(target, "?")
	_, err := routing.NewRawPath(path)
	return err == nil
}
