package credit

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/app/component"
	"weir/internal/app/controlstore"
	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/cluster/rpc"
	"weir/internal/customer"
	"weir/internal/files/statefile"
	"weir/internal/fleet"
)

const (
	reportLateEvery   = time.Second
	copyLateAfter     = 50 * time.Millisecond // The store has usually taken a report by then.
	lateReportsAtOnce = 200
)

// lateCostsMethod gives reports to the other gateways. Each says whether it took them.
var lateCostsMethod = rpc.JSONMethod[[]lateReport, bool]("customers.late-costs")

// lateCosts takes the costs of requests that ran through a downgrade to the control store. If that is slow or closed, it
// copies them to the other gateways and to the disk, so that they outlast this process.
type lateCosts struct {
	process   component.Process
	fleet     *fleet.Fleet
	store     *controlstore.Store
	directory *customer.Directory
	running   func() []customer.LateCost
	commit    func(context.Context, []lateReport) error

	updating sync.Mutex // It keeps an older list of running requests from replacing a newer one.
	tallies  *lateTallies
	watches  watches
	changed  chan struct{}

	saving  sync.Mutex
	hasFile atomic.Bool
}

// wake says that a tally may have changed.
func (l *lateCosts) wake() { signal(l.changed) }

func (l *lateCosts) settle(cost customer.LateCost) {
	l.tallies.settle(cost)
	l.wake()
}

// run delivers reports until ctx ends, which must be after the last request.
func (l *lateCosts) run(ctx context.Context) {
	toCommit, toCopy := make(chan struct{}, 1), make(chan struct{}, 1)
	var workers sync.WaitGroup
	defer workers.Wait()
	defer close(toCommit)
	defer close(toCopy)
	workers.Go(func() {
		for range toCommit {
			l.commitQueued(ctx)
		}
	})
	workers.Go(func() {
		for range toCopy {
			l.copyQueued(ctx)
		}
	})

	tick := backoff.Tick(reportLateEvery)
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.changed:
		case <-tick:
		}
		l.updateTallies()
		signal(toCommit)
		signal(toCopy)
	}
}

// copyQueued gives the store a moment, and then copies the reports that it hasn't taken.
func (l *lateCosts) copyQueued(ctx context.Context) {
	if len(l.tallies.undelivered()) > 0 && !backoff.Sleep(ctx, copyLateAfter) {
		return
	}
	var offering sync.WaitGroup
	offering.Go(func() { l.handOver(askTimeout) })
	l.save()
	offering.Wait()
}

// signal wakes the receiver of a channel that has a buffer of one.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// report brings the store up to date with this gateway's late requests, if it can.
func (l *lateCosts) report(ctx context.Context) {
	l.updateTallies()
	l.commitQueued(ctx)
}

func (l *lateCosts) isStopping() bool { return l.process.Stopping.Err() != nil }

func (l *lateCosts) updateTallies() {
	l.updating.Lock()
	defer l.updating.Unlock()
	closed := l.watches.reports(l.directory, mono.Now()) // This comes first, so that no running request is left without a tally.
	l.tallies.update(l.running(), time.Now())
	l.tallies.adopt(closed...)
}

// commitQueued leaves the reports in the queue if the store fails or is closed.
func (l *lateCosts) commitQueued(ctx context.Context) {
	isClosed := func() bool { return l.isStopping() && !l.store.OutlastsRequests() }
	for reports := range slices.Chunk(l.tallies.undelivered(), lateReportsAtOnce) {
		if isClosed() {
			return
		}
		err := l.commit(ctx, reports)
		if err != nil || isClosed() { // A store that closed meanwhile may have the commit only in memory.
			return
		}
		l.tallies.delivered(reports)
	}
}

// handOver offers the queued reports to the other gateways. A gateway that keeps running stays in charge of them too.
func (l *lateCosts) handOver(timeout time.Duration) {
	if !l.store.Shared() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	offered := slices.DeleteFunc(l.tallies.undelivered(), func(r lateReport) bool { return r.fromPeer && !l.isStopping() })
	for reports := range slices.Chunk(offered, lateReportsAtOnce) {
		for _, reply := range rpc.CallAll(ctx, l.fleet, lateCostsMethod, reports) {
			if tookThem := reply.Value; tookThem && l.isStopping() {
				l.tallies.delivered(reports)
			}
		}
	}
}

// askPeersToCatchUp waits briefly for the other gateways' reports. One that doesn't answer catches up by itself.
func (l *lateCosts) askPeersToCatchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	rpc.CallAll(ctx, l.fleet, catchUpMethod, struct{}{})
}

// takeOver serves lateCostsMethod.
func (l *lateCosts) takeOver(_ context.Context, reports []lateReport) (bool, error) {
	if l.isStopping() {
		return false, nil
	}
	for i := range reports {
		reports[i].fromPeer = true
	}
	if hasNews := l.tallies.adopt(reports...); hasNews {
		l.wake()
	}
	return !l.isStopping(), nil // A shutdown that began meanwhile may have missed them.
}

// close tries the disk, the store and the other gateways at once, because little time may be left and repeats are harmless.
func (l *lateCosts) close(d component.Deadline) error {
	l.updateTallies()
	timeout := d.Left(component.FleetGrace, 2*askTimeout)
	component.Within(timeout, func() {
		var attempts sync.WaitGroup
		attempts.Go(func() { l.commitQueued(context.Background()) })
		attempts.Go(func() { l.handOver(timeout / 2) })
		l.save()
		attempts.Wait()
		l.save()
	})
	if left := l.tallies.undelivered(); len(left) > 0 {
		l.process.Log.Warn("some requests that ran during a downgrade are not yet reflected in top-up balances; "+
			"restart with the same node.data_dir to correct them", "costs", string(encodeReports(left)))
	}
	return nil
}

func encodeReports(reports []lateReport) []byte {
	content, _ := json.Marshal(reports) // Strings, numbers and times always marshal.
	return content
}

func (l *lateCosts) path() string {
	return filepath.Join(l.process.Conf.Node.DataDir, "late-costs.json")
}

// save keeps the queued reports for the next start. If there are none, it removes the file.
func (l *lateCosts) save() {
	if l.process.Conf.Node.DataDir == "" {
		return
	}
	l.saving.Lock()
	defer l.saving.Unlock()
	reports := l.tallies.undelivered()
	hadFile := l.hasFile.Swap(len(reports) > 0)
	if len(reports) == 0 {
		if hadFile {
			_ = os.Remove(l.path()) // The store recognizes repeats.
		}
		return
	}
	if err := statefile.Replace(l.path(), encodeReports(reports)); err != nil {
		l.process.Log.Error("cannot save the pending top-up corrections", "error", err)
	}
}

// load takes over the reports that the last run has saved.
func (l *lateCosts) load() {
	if l.process.Conf.Node.DataDir == "" {
		return
	}
	content, err := os.ReadFile(l.path())
	if err != nil {
		return // Usually there is no file, and other components report a bad disk.
	}
	var reports []lateReport
	if err := json.Unmarshal(content, &reports); err != nil {
		l.process.Log.Error("some top-ups cannot be corrected: see the previous run's log for the amounts", "file", l.path(), "error", err)
		return
	}
	l.tallies.adopt(reports...)
	l.hasFile.Store(true)
	l.wake()
}
