package customers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"weir/app/internal/component"
	"weir/fleet"
	"weir/internal/customer"
	"weir/internal/rpc"
	"weir/internal/statefile"
)

// lateCosts are those that the store does not have yet. Only requests that ran during a change add to them.
type lateCosts struct {
	process component.Process
	send    func(costs []customer.LateCost, timeout time.Duration) (taken bool, err error)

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
	isRunning := l.process.Stopping.Err() == nil
	if isRunning {
		l.add(costs...)
	}
	return isRunning, nil
}

// handOver gives the costs to another gateway, because the control store closes before the last requests have ended.
// If another call is at work, it leaves the costs to that one, or to close.
func (l *lateCosts) handOver() {
	if !l.handingOver.TryLock() {
		return
	}
	defer l.handingOver.Unlock()
	for more := true; more; {
		more = l.handOverLocked(component.FleetGrace)
	}
}

// handOverLocked reports whether any costs have left this gateway.
func (l *lateCosts) handOverLocked(timeout time.Duration) bool {
	costs := l.take(math.MaxInt)
	if len(costs) == 0 {
		return false
	}
	taken, err := l.send(costs, timeout)
	if err != nil { // They may have arrived, and a second offer would cover them twice.
		l.process.Log.Warn("another gateway did not confirm these top-up corrections; check the customers' balances",
			"costs", fmt.Sprintf("%+v", costs), "error", err)
	} else if !taken {
		l.add(costs...)
	}
	return taken
}

// sendLateCosts offers costs to one gateway that has just answered, and is not stopping itself.
func sendLateCosts(f *fleet.Fleet, costs []customer.LateCost, timeout time.Duration) (taken bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	probe, stop := context.WithTimeout(ctx, timeout/2)
	defer stop()
	for _, reply := range rpc.CallAll(probe, f, stoppingMethod, struct{}{}) {
		if isStopping := reply.Value; reply.Err == nil && !isStopping {
			return rpc.Call(ctx, f, lateCostsMethod, reply.Node, costs)
		}
	}
	return false, nil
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

func (l *lateCosts) close(d component.Deadline) error {
	l.handingOver.Lock()
	defer l.handingOver.Unlock()
	l.handOverLocked(d.Left(component.FleetGrace, 2*askTimeout))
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
