package metering

import (
	"context"
	"errors"
	"time"

	"weir/app/internal/component"
	"weir/fleet"
	"weir/internal/billing/handover"
	"weir/usage/books"
)

// giveUsageTimeout is the longest that a stop waits for another gateway to take its usage.
const giveUsageTimeout = 5 * time.Second

func (m *Metering) newHandover(f *fleet.Fleet) *handover.Handover {
	o := handover.Options{
		Gateway:  m.process.Conf.Node.Name,
		Peers:    f,
		Stopping: m.process.Stopping,
		Held:     m.held,
		Import:   m.importPart,
	}
	if m.database == nil {
		o.Dir = m.process.Conf.Node.DataDir
	}
	return handover.New(o)
}

func (m *Metering) importPart(ctx context.Context, h books.History) error {
	kept, err := m.recorder.Books()
	if err != nil {
		return err
	}
	return kept.(books.Inventory).Import(ctx, h)
}

// giveUsage copies the closed usage.db to another gateway. It abandons a disk that hangs.
func (m *Metering) giveUsage(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	result := make(chan error, 1)
	err := context.DeadlineExceeded
	if component.Within(timeout, func() { result <- m.handover.Give(ctx) }) {
		err = <-result
	}
	switch {
	case errors.Is(err, handover.ErrNoReceiver):
		m.process.Log.Debug("this gateway's usage stays only in its data directory", "why", err)
	case err != nil:
		m.process.Log.Warn("some usage was not handed over, so reports lack it until this gateway returns or you run weir usage import",
			"error", err)
	}
}
