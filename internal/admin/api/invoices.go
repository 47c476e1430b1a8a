package api

import (
	"bytes"
	"encoding/json"
	"net/http"

	"weir/internal/base/printable"
	"weir/internal/usage/invoice"
)

// CloseMonth stores a month's invoices.
var CloseMonth = endpoint[CloseRequest, *invoice.Statement](Spec{
	Pattern: "POST /api/v1/invoice/close",
	Role:    Admin,
	Summary: "Close a month and finalize its invoices, or return the invoices if the month is already closed",
	Audit:   "close month",
	Slow:    true,
})

// CloseRequest names the month to close.
type CloseRequest struct {
	Month           string `query:"month" doc:"The month to close, such as 2026-12, or 'last' for the previous month. Required."`
	Early           bool   `query:"early" doc:"Close the month before it is over. The rest of the month's usage goes on the next invoice."`
	AllowIncomplete bool   `query:"allow_incomplete" doc:"Close the month even if usage may be missing."`
	CurrentPrices   bool   `query:"current_prices" doc:"Use the current prices instead of the prices that applied when the month ended."`
	ResendEvents    bool   `query:"resend_events" doc:"If the month is already closed, resend its invoice events with the same IDs."`
}

// paged is a report that can be shown as a page.
type paged interface {
	HTML() ([]byte, error)
}

func (c *Call) sendPage(p paged) error {
	page, err := p.HTML()
	if err != nil {
		return ReportProblem(err)
	}
	c.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
	c.send("text/html; charset=utf-8", page)
	return nil
}

// maxBuffered is the most invoices that a response holds in memory as JSON or CSV.
const maxBuffered = 1000

func (c *Call) sendCSV(t Tabular) {
	const media = "text/csv; charset=utf-8"
	s, isStatement := t.(*invoice.Statement)
	if !isStatement || len(s.Invoices) <= maxBuffered {
		c.send(media, t.Table().CSV())
		return
	}
	c.answered = true
	c.Header().Set("Content-Type", media)
	_ = s.WriteCSV(c.w) // it fails only if the client has left
}

// streamStatement writes a statement as JSON, one invoice at a time.
func streamStatement(w http.ResponseWriter, s *invoice.Statement) {
	marshal := func(v any) []byte {
		text, err := json.Marshal(v)
		if err != nil {
			panic("BUG: a statement is not JSON: " + err.Error())
		}
		return printable.JSON(text)
	}
	rest := *s
	rest.Invoices = []invoice.Invoice{}
	parts := bytes.SplitAfterN(marshal(rest), []byte(`"invoices":[`), 2)
	w.Header().Set("Content-Type", mediaJSON)
	_, err := w.Write(parts[0])
	for i := 0; i < len(s.Invoices) && err == nil; i++ {
		text := marshal(&s.Invoices[i])
		if i < len(s.Invoices)-1 {
			text = append(text, ',')
		}
		_, err = w.Write(text)
	}
	_, _ = w.Write(append(parts[1], '\n')) // it fails only if the client has left
}
