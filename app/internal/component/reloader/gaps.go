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
	errCopyUnfetched  = errors.New("it could not be fetched from the other gateways (see the log)")
)

// unfetchedVersion stands in a copy for the versions that a peer has not supplied.
var unfetchedVersion = json.RawMessage(`"unfetched"`)

// gaps records the earlier versions of the files that can't be compared with, until a reload confirms that. They stay in the
// copy, so restarts and new gateways report them too. The zero value has none.
type gaps struct {
	cause    error
	unusable []json.RawMessage
	silent   []string // These peers may still supply their copies.
}

// add records why a version doesn't load. version may be nil.
func (g *gaps) add(cause error, version json.RawMessage) {
	if bytes.Equal(version, unfetchedVersion) {
		cause = errCopyUnfetched
	}
	g.cause = cmp.Or(g.cause, cause)
	isKnown := slices.ContainsFunc(g.unusable, func(kept json.RawMessage) bool { return bytes.Equal(kept, version) })
	if version != nil && !isKnown && len(g.unusable) < maxBaselines {
		g.unusable = append(g.unusable, version)
	}
}

// versions returns the gaps' part of a copy.
func (g *gaps) versions() []json.RawMessage {
	all := slices.Clone(g.unusable)
	if len(g.silent) > 0 {
		all = append(all, unfetchedVersion)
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
