package metering

import (
	"context"
	"fmt"
	"sync"
	"time"

	"weir/internal/app/component"
)

const (
	closeTimeout = 3 * time.Second        // the longest that a stop waits for the sinks and the journal
	lastChance   = 100 * time.Millisecond // for a step that follows one which has used up its time
)

// Shutdown saves the last counts, and then gives them to the fleet. It fails if usage that somebody bills by is lost.
func (m *Metering) Shutdown() []component.Step {
	left := make(chan time.Duration, 1) // of the recorder's time, once it has closed
	closeRecorder := func(d component.Deadline) error {
		timeout := d.Left(component.DiskGrace, closeTimeout)
		began := time.Now()
		defer func() { left <- timeout - time.Since(began) }()
		return m.closeRecorder(timeout)
	}
	endRun := func(d component.Deadline) error {
		unused := <-left
		timeout := min(max(unused, lastChance), component.FleetGrace)
		if m.database != nil {
			timeout = d.Left(component.FleetGrace, closeTimeout)
		}
		var giving sync.WaitGroup
		defer giving.Wait()
		if unused > 0 { // Otherwise the disk hangs, and the file is still open.
			giving.Go(func() { m.giveUsage(d.Left(giveUsageGrace, giveUsageTimeout)) })
		}
		m.endRun(timeout)
		return nil
	}
	return []component.Step{
		{In: component.HandOver, Through: component.Leave, Do: closeRecorder},
		{In: component.Save, Do: endRun},
		{In: component.HandOver, Through: component.Save, Do: m.handOverInvoices},
		{In: component.Disconnect, Do: m.disconnect},
	}
}

func (m *Metering) closeRecorder(timeout time.Duration) error {
	err := m.recorder.Close(timeout)
	if err == nil {
		return nil
	}
	m.process.Log.Error("some usage records were not saved", "error", err)
	if !m.proof.Billed() {
		return nil
	}
	return fmt.Errorf("usage was lost because it could not be written to the sinks or the journal: %w", err)
}

// endRun records the run's final count.
func (m *Metering) endRun(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var telling sync.WaitGroup
	defer telling.Wait()
	telling.Go(func() { m.reader.Retire(ctx) })
	if err := m.proof.End(ctx); err != nil {
		m.process.Log.Warn("the final request count was not saved at shutdown, so usage reports may have a gap", "error", err)
	}
}

// disconnect abandons a query that is still running.
func (m *Metering) disconnect(component.Deadline) error {
	if m.database != nil {
		component.Within(lastChance, func() { _ = m.database.Close() }) // what it took is durable already
	}
	return nil
}
