package api

import "weir/usage/invoice"

// CloseMonth stores a month's invoices.
var CloseMonth = endpoint[CloseRequest, *invoice.Statement](Spec{
	Pattern: "POST /api/v1/invoice/close",
	Role:    Admin,
	Summary: "Number and store a month's invoices for good; for a closed month, return them",
	Audit:   "close month",
	Slow:    true,
})

// CloseRequest names the month to close.
type CloseRequest struct {
	Month           string `query:"month" doc:"Such as 2026-12, or last. Required."`
	Early           bool   `query:"early" doc:"Close a month that is not over. The rest of its usage goes to the next invoice."`
	AllowIncomplete bool   `query:"allow_incomplete" doc:"Close the month even if usage may be missing."`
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
