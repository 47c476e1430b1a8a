package customers

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"

	"weir/app/internal/component"
	"weir/fleet"
	"weir/internal/customer"
	"weir/internal/rpc"
	"weir/internal/statefile"
)

// lateCosts are those that the store does not have yet. Only requests that ran during a change add to them.
type lateCosts struct {
	process component.Process
	fleet   *fleet.Fleet
	shared  func() bool // It reports whether other gateways have the same store.

	handingOver sync.Mutex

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

// lateCostsMethod gives late costs to a gateway whose control store is still open. It reports whether that gateway took them.
var lateCostsMethod = rpc.JSONMethod[[]customer.LateCost, bool]("customers.late-costs")

func (l *lateCosts) takeOver(_ context.Context, costs []customer.LateCost) (bool, error) {
	if l.process.Stopping.Err() != nil {
		return false, nil
	}
	l.add(costs...)
	return true, nil
}

// handOver gives the costs to another gateway, because the control store closes before the last requests have ended.
func (l *lateCosts) handOver() {
	l.handingOver.Lock()
	defer l.handingOver.Unlock()
	costs := l.take(math.MaxInt)
	if len(costs) > 0 && !l.send(costs) {
		l.add(costs...)
	}
}

// send offers the costs only to a gateway that has just answered. A paused one would take every offer when it resumes.
func (l *lateCosts) send(costs []customer.LateCost) (taken bool) {
	if !l.shared() {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	probe, stop := context.WithTimeout(ctx, askTimeout/2)
	defer stop()
	for _, reply := range rpc.CallAll(probe, l.fleet, stoppingMethod, struct{}{}) {
		if isStopping := reply.Value; reply.Err == nil && !isStopping {
			taken, _ = rpc.Call(ctx, l.fleet, lateCostsMethod, reply.Node, costs) // After an error, the caller keeps the costs.
			break
		}
	}
	return taken
}

func (l *lateCosts) path() string {
	return filepath.Join(l.process.Conf.Node.DataDir, "late-costs.json")
}

// save keeps the costs for the next start.
func (l *lateCosts) save() {
	costs := l.take(math.MaxInt)
	if len(costs) == 0 {
		return
	}
	content, _ := json.Marshal(costs) // Strings and numbers always marshal.
	log := l.process.Log
	log.Warn("requests covered by an earlier limit may have been charged to top-ups; restart with the same node.data_dir "+
		"to correct the balances, or check these customers by hand", "costs", string(content))
	if l.process.Conf.Node.DataDir == "" {
		return
	}
	if err := statefile.Replace(l.path(), content); err != nil {
		log.Error("cannot save the pending top-up corrections", "error", err)
	}
}

func (l *lateCosts) close(component.Deadline) error {
	l.handOver()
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
