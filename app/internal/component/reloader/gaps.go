package reloader

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"weir/config"
)

const copyProblem = "cannot compare the configuration files with their earlier version"

// The status shows only these causes, because the details in the log may quote variables.
var (
	errCopyUnreadable = errors.New("included.json in node.data_dir is unreadable or damaged")
	errCopyOutdated   = errors.New("a variable, file or setting that it uses has changed (see the log)")
	errCopyUnfetched  = errors.New("it could not be fetched from the other gateways")
)

// unfetched is a placeholder in a copy for the versions that a peer has not supplied.
type unfetched struct {
	Peer *string `json:"unfetched"`
}

// gaps records the earlier versions of the files that can't be compared with, until a reload confirms that. Unless the copy
// itself is unreadable, they stay in it, so restarts and new gateways report them too. The zero value has none.
type gaps struct {
	cause    error
	unusable []json.RawMessage
	silent   []string // These peers may still supply their copies. The name is empty for gateways that can't join.
}

// takePlaceholders records the silent peers that a copy names, apart from self, and returns its real versions.
func (g *gaps) takePlaceholders(versions []json.RawMessage, self string) []json.RawMessage {
	return slices.DeleteFunc(versions, func(data json.RawMessage) bool {
		var u unfetched
		if json.Unmarshal(data, &u) != nil || u.Peer == nil {
			return false
		}
		if *u.Peer != self {
			g.addSilent(*u.Peer)
		}
		return true
	})
}

func (g *gaps) addSilent(peer string) {
	if !slices.Contains(g.silent, peer) {
		g.silent = append(g.silent, peer)
	}
}

// add records why a version doesn't load. version may be nil.
func (g *gaps) add(cause error, version json.RawMessage) {
	g.cause = cmp.Or(g.cause, cause)
	isKnown := slices.ContainsFunc(g.unusable, func(kept json.RawMessage) bool { return bytes.Equal(kept, version) })
	if version != nil && !isKnown && len(g.unusable) < maxBaselines {
		g.unusable = append(g.unusable, version)
	}
}

// versions returns the gaps' part of a copy.
func (g *gaps) versions() []json.RawMessage {
	all := slices.Clone(g.unusable)
	for _, peer := range g.silent {
		placeholder, _ := json.Marshal(unfetched{Peer: &peer}) // A string always encodes.
		all = append(all, placeholder)
	}
	return all
}

// warning returns one warning, or none if there are no gaps.
func (g *gaps) warning() config.Faults {
	if g.cause == nil && len(g.silent) == 0 {
		return nil
	}
	const format = "%s, because %v: check that no file is missing or truncated, and run weir reload to clear this warning"
	return config.Faults{{Message: fmt.Sprintf(format, copyProblem, cmp.Or(g.cause, errCopyUnfetched))}}
}
