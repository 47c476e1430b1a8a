package metering

import (
	"cmp"
	"context"
	"time"

	"weir/internal/monitor/events"
	"weir/internal/telemetry/event"
	"weir/internal/usage/invoice"
)

// announceTimeout bounds the wait for the disk of the event journal.
const announceTimeout = time.Minute

// announce sends an event for each invoice of a closed month, even if the client has left. Every gateway gives it the same source and ID.
func (m *Metering) announce(ctx context.Context, s *invoice.Statement) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), announceTimeout)
	defer cancel()
	m.EmitAll(ctx, func(yield func(event.Event, events.Data) bool) {
		for _, in := range s.Invoices {
			e := event.Event{
				Type:    event.InvoiceClosed,
				ID:      "invoice-" + in.Number,
				Source:  "/weir",
				Subject: cmp.Or(in.Payer["customer"], in.Number),
				Time:    s.Closing.At,
			}
			data := events.Data{
				"number":   in.Number,
				"month":    s.Month,
				"payer":    in.Payer,
				"details":  in.Details,
				"currency": in.Currency,
				"total":    in.Total,
				"due":      in.Due,
				"complete": s.Complete,
			}
			if !yield(e, data) {
				return
			}
		}
	})
}
