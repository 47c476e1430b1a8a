package customers

import (
	"encoding/json"
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"

	"weir/app/internal/component"
	"weir/internal/customer"
	"weir/internal/statefile"
)

// lateCosts are those that the store does not have yet. Only requests that ran during a change add to them.
type lateCosts struct {
	process component.Process

	mu  sync.Mutex
	all []customer.LateCost
}

func (l *lateCosts) add(costs ...customer.LateCost) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, costs...)
}

func (l *lateCosts) take(most int) []customer.LateCost {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := min(len(l.all), most)
	taken := l.all[:n:n]
	l.all = l.all[n:]
	return taken
}

func (l *lateCosts) path() string {
	return filepath.Join(l.process.Conf.Node.DataDir, "late-costs.json")
}

// save keeps the costs for the next start, because the control store closes before the last requests have ended.
func (l *lateCosts) save() {
	costs := l.take(math.MaxInt)
	if len(costs) == 0 {
		return
	}
	content, _ := json.Marshal(costs) // Strings and numbers always marshal.
	log := l.process.Log
	log.Warn("requests covered by an earlier limit were charged to top-ups: restart with the same node.data_dir, or refund these units with a top-up",
		"costs", string(content))
	if l.process.Conf.Node.DataDir == "" {
		return
	}
	if err := statefile.Replace(l.path(), content); err != nil {
		log.Error("cannot save the pending top-up corrections", "error", err)
	}
}

func (l *lateCosts) close(component.Deadline) error {
	component.Within(component.DiskGrace, l.save)
	return nil
}

// load takes over the costs that the last run has saved. It removes their file first, so that none is covered twice.
func (l *lateCosts) load() {
	if l.process.Conf.Node.DataDir == "" {
		return
	}
	content, err := os.ReadFile(l.path())
	if err != nil {
		return // Usually there is no file, and other components report a bad disk.
	}
	var costs []customer.LateCost
	if err := errors.Join(json.Unmarshal(content, &costs), os.Remove(l.path())); err != nil {
		l.process.Log.Error("some top-ups cannot be corrected: see the previous run's log for the amounts", "file", l.path(), "error", err)
		return
	}
	l.add(costs...)
}
