package reloader

import (
	"fmt"
	"slices"

	"weir/config"
)

const maxReplaced = 16

// version is equal for gateways whose files need only one comparison. It is zero for files that need none.
type version struct {
	Shared    string `json:"shared"`    // This is a hash of the settings that all gateways should share.
	Listeners string `json:"listeners"` // It says which listeners have address lists, which Shared leaves out.
}

func versionOf(file *config.Config) (v version) {
	if !file.NeedsHistory() {
		return v
	}
	v.Shared = fleetHash(file)
	for _, l := range file.Listeners {
		v.Listeners += fmt.Sprintln(l.Name, l.Allow != nil, l.Deny != nil)
	}
	return v
}

// lineage identifies a gateway's files to its peers. It is immutable.
type lineage struct {
	Version  version   `json:"version"`
	Replaced []version `json:"replaced"` // The files have been compared with these versions, newest last.
}

// next returns the lineage after a reload.
func (l lineage) next(file *config.Config) lineage {
	return lineage{Version: versionOf(file), Replaced: l.Replaced}.replacing(l.Version)
}

// covers reports whether l has the other gateway's shared settings, or has replaced them.
func (l lineage) covers(other lineage) bool {
	hasSettings := func(v version) bool { return v.Shared == other.Version.Shared }
	return hasSettings(l.Version) || slices.ContainsFunc(l.Replaced, hasSettings)
}

// replacing returns l with more versions that it has been compared with.
func (l lineage) replacing(versions ...version) lineage {
	all := slices.Clone(l.Replaced)
	for _, v := range versions {
		if v.Shared != "" && v != l.Version && !slices.Contains(all, v) {
			all = append(all, v)
		}
	}
	l.Replaced = all[max(0, len(all)-maxReplaced):]
	return l
}
