package reloader

import (
	"crypto/sha256"
	"encoding/json"
	"slices"

	"weir/config"
)

const maxBaselines = 8

// baseline is an earlier configuration that later ones are compared with.
type baseline struct {
	conf *config.Config

	// A reload has confirmed the baseline's losses while these maintenance pages were up. Nobody could see what the pages hide,
	// so the baseline counts again when one of them goes.
	pages []string
}

// isMuted reports whether the baseline is confirmed, and file still has all its pages.
func (b baseline) isMuted(file *config.Config) bool {
	return len(b.pages) > 0 && !lacksAny(file.PagesAddedSince(b.conf), b.pages)
}

// advice says what to do about the baseline's losses.
func (b baseline) advice() string {
	const confirm = "if this is intended, run weir reload to clear this warning"
	if b.conf.IsFromPeer() {
		return "other gateways had this protection, so check that this gateway's files are current; " + confirm
	}
	return confirm
}

func lacksAny(names, wanted []string) bool {
	return slices.ContainsFunc(wanted, func(name string) bool { return !slices.Contains(names, name) })
}

// save returns the baseline's files, with its pages as one more member.
func (b baseline) save() json.RawMessage {
	files := b.conf.SaveFiles()
	var members map[string]json.RawMessage
	if len(b.pages) == 0 || json.Unmarshal(files, &members) != nil {
		return files
	}
	members["pages"], _ = json.Marshal(b.pages) // Strings always encode, and so do the members.
	files, _ = json.Marshal(members)
	return files
}

// withoutKnown returns the candidates that equal none of the baselines.
func withoutKnown(candidates, baselines []baseline) []baseline {
	known := map[[sha256.Size]byte]bool{}
	for _, b := range baselines {
		known[sha256.Sum256(b.save())] = true
	}
	return slices.DeleteFunc(candidates, func(b baseline) bool { return known[sha256.Sum256(b.save())] })
}

// savedPages returns the pages of a saved baseline.
func savedPages(data json.RawMessage) []string {
	var saved struct {
		Pages []string `json:"pages"`
	}
	_ = json.Unmarshal(data, &saved) // Loading its files reports the error.
	return saved.Pages
}

// awaitsFiles reports whether guarded routes of baseline have vanished from active without being exposed yet.
func (in *included) awaitsFiles(active, baseline *config.Config) bool {
	if len(active.VanishedSince(baseline)) == 0 {
		return false
	}
	_, exposed := in.lostSince(active, baseline)
	return len(exposed) == 0
}

// withVanishedRoutes returns up to maxBaselines baselines that cover the guarded routes that have most recently vanished from file.
func (in *included) withVanishedRoutes(baselines []baseline, file *config.Config) (needed []*config.Config) {
	covered := map[string]bool{}
	for _, b := range baselines {
		if b.isMuted(file) || !in.awaitsFiles(file, b.conf) {
			continue
		}
		before := len(covered)
		for _, id := range file.VanishedSince(b.conf) {
			covered[id] = true
		}
		if len(covered) > before {
			needed = append(needed, b.conf)
		}
	}
	if len(needed) > maxBaselines {
		return in.withVanishedRoutes(baselines[1:], file)
	}
	return needed
}

// confirm returns the baselines that outlast a requested reload: those in guardedIn, those whose maintenance it ends, and the
// latest maxBaselines of those whose maintenance goes on.
func confirm(baselines []baseline, file, previous *config.Config, guardedIn []*config.Config) (kept []baseline) {
	muted := 0
	for _, b := range slices.Backward(baselines) {
		pages := file.PagesAddedSince(b.conf)
		endsMaintenance := lacksAny(pages, previous.PagesAddedSince(b.conf))
		if endsMaintenance || slices.Contains(guardedIn, b.conf) {
			kept = append(kept, baseline{conf: b.conf})
		} else if len(pages) > 0 && muted < maxBaselines {
			kept = append(kept, baseline{conf: b.conf, pages: pages})
			muted++
		}
	}
	slices.Reverse(kept)
	return kept
}
