package reloader

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/base/printable"
	"weir/internal/config"
)

const (
	// exposureShownFor is how long the alert about a removed protection lasts.
	exposureShownFor = 10 * time.Minute

	// maxExposures bounds the messages and alerts of one reload.
	maxExposures = 20

	// maxKeptNames bounds the files that the message about kept content names.
	maxKeptNames = 3
)

// recentExposures has the protections that recent reloads have removed. It is safe for concurrent use.
type recentExposures struct {
	mu  sync.Mutex
	all []datedExposure
}

type datedExposure struct {
	config.Exposure
	at time.Time
}

// add records the exposures of a reload. One that is known already is shown anew.
func (r *recentExposures) add(exposures []config.Exposure, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range exposures[:min(len(exposures), maxExposures)] {
		if e.Kind == "" {
			continue
		}
		r.all = slices.DeleteFunc(r.all, func(old datedExposure) bool { return old.ID == e.ID })
		r.all = append(r.all, datedExposure{Exposure: e, at: now})
	}
}

func (r *recentExposures) at(now time.Time) (recent []config.Exposure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = slices.DeleteFunc(r.all, func(e datedExposure) bool { return now.Sub(e.at) >= exposureShownFor })
	for _, e := range r.all {
		recent = append(recent, e.Exposure)
	}
	return recent
}

// Exposures returns the protections that reloads have removed in the last ten minutes.
func (r *Reloader) Exposures() []config.Exposure { return r.exposures.at(time.Now()) }

// describeExposures returns a warning for each of the first exposures, and one line for the history of changes.
// That line begins with the names, because tables cut it short.
func describeExposures(exposures []config.Exposure) (warnings config.Faults, detail string) {
	if len(exposures) == 0 {
		return nil, ""
	}
	var names, messages []string
	for _, e := range exposures[:min(len(exposures), maxExposures)] {
		messages = append(messages, e.Message)
		if name := e.Kind + " " + e.Name; e.Kind != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(exposures) > maxExposures {
		messages = append(messages, fmt.Sprintf("only %d of %d exposures are listed: weir diff shows them all", maxExposures, len(exposures)))
	}
	for _, message := range messages {
		warnings = append(warnings, config.Fault{Message: message})
	}
	return warnings, "protection lost (" + strings.Join(names, ", ") + "): " + strings.Join(messages, "; ")
}

// KeptFiles describes the deleted or empty files whose last content is active, or returns "".
func (r *Reloader) KeptFiles() string {
	file := r.Active().Base
	kept := file.KeptFiles()
	if len(kept) == 0 {
		return ""
	}
	names := printable.Text(strings.Join(kept[:min(len(kept), maxKeptNames)], ", "))
	if len(kept) > maxKeptNames {
		names += fmt.Sprintf(" and %d more", len(kept)-maxKeptNames)
	}
	state := names + " is deleted or empty, but its last content stays active"
	if len(kept) > 1 {
		state = names + " are deleted or empty, but their last content stays active"
	}
	state += ", including any API keys"
	if file.NeedsKeptFiles() {
		return state + ". The configuration is invalid without it, so a restart would fail. " +
			"Restore the content, or fix the errors that weir validate shows"
	}
	state += ", because dropping it would expose a route. Restore the content, or run weir reload on that gateway to drop it. "
	if file.Node.RefuseVanishedFiles {
		return state + "A restart drops it too"
	}
	return state + "SIGHUP and a restart drop it too"
}
