package metering

import (
	"context"
	"errors"
	"slices"
	"time"

	"weir/internal/app/component"
	"weir/internal/billing/handover"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/usage/books"
)

const (
	giveUsageTimeout = 10 * time.Second // the longest that a stop waits for another gateway to take its usage
	giveUsageGrace   = 3 * time.Second  // even if shutdown_timeout is used up; the Helm chart allows 5 s for all such steps
)

func (m *Metering) newHandover(f *fleet.Fleet) *handover.Handover {
	o := handover.Options{
		Gateway:    m.process.Conf.Node.Name,
		Peers:      f,
		Stopping:   m.process.Stopping,
		NeedsHours: m.needsHours,
		Held:       m.held,
		Import:     m.importPart,
	}
	if m.database == nil {
		o.Dir = m.process.Conf.Node.DataDir
	}
	return handover.New(o)
}

func (m *Metering) needsHours(day books.Span) bool {
	s := m.gateway.Snapshot()
	return s == nil || splitsInvoices(day, s.Conf.AllPrices(), m.zone)
}

// splitsInvoices reports whether a price changes during a day, or a month ends. Only a day of another time zone is in two months.
func splitsInvoices(day books.Span, prices []config.Price, zone *time.Location) bool {
	isDuring := func(text string) bool {
		t, err := config.ParseTime(text, zone)
		return err == nil && day.Start < t.Unix() && t.Unix() < day.End
	}
	for _, p := range prices {
		if slices.ContainsFunc(p.Overrides, func(o config.PriceOverride) bool { return isDuring(o.From) || isDuring(o.Until) }) {
			return true
		}
	}
	return time.Unix(day.Start, 0).In(zone).Month() != time.Unix(day.End-1, 0).In(zone).Month()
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
