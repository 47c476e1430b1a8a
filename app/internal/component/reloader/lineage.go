package reloader

import (
	"fmt"
	"slices"
	"strings"

	"weir/config"
)

const maxReplaced = 16

// lineage identifies a gateway's files to its peers. It is immutable.
type lineage struct {
	Shared    string   `json:"shared"`    // This is a hash of the settings that all gateways should share.
	Listeners string   `json:"listeners"` // It says which listeners have address lists, which Shared leaves out.
	Replaced  []string `json:"replaced"`  // The files have been compared with these versions, newest last.
}

// version is equal for gateways whose files need only one comparison.
func (l lineage) version() string { return l.Shared + l.Listeners }

// next returns the lineage after a reload.
func (l lineage) next(file *config.Config) lineage {
	next := lineage{Shared: fleetHash(file), Replaced: l.Replaced}
	for _, listener := range file.Listeners {
		next.Listeners += fmt.Sprintln(listener.Name, listener.Allow != nil, listener.Deny != nil)
	}
	return next.replacing(l.version())
}

// covers reports whether l has the other gateway's shared settings, or has replaced them.
func (l lineage) covers(other lineage) bool {
	hasSettings := func(version string) bool { return strings.HasPrefix(version, other.Shared) }
	return l.Shared == other.Shared || slices.ContainsFunc(l.Replaced, hasSettings)
}

// replacing returns l with more versions that it has been compared with.
func (l lineage) replacing(versions ...string) lineage {
	all := slices.Clone(l.Replaced)
	for _, version := range versions {
		if version != "" && version != l.version() && !slices.Contains(all, version) {
			all = append(all, version)
		}
	}
	l.Replaced = all[max(0, len(all)-maxReplaced):]
	return l
}
