package api

import (
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

// GetTopInvoices is a view of a month that stays small with any number of customers.
var GetTopInvoices = endpoint[TopInvoicesQuery, TopInvoices](Spec{
	Pattern: "GET /api/v1/invoice/top",
	Role:    Viewer,
	Summary: "Show a month's totals and largest invoices",
	Slow:    true,
})

// TopInvoicesQuery chooses the month and the invoices to list.
type TopInvoicesQuery struct {
	Month  string `query:"month" doc:"The billing month, such as 2026-12, or 'last' for the previous month. Defaults to the current month."`
	Search string `query:"search" doc:"Return only invoices whose customer name or invoice number contains this text, ignoring case."`
	Limit  Limit  `query:"limit" default:"100" min:"1" doc:"The maximum number of invoices to return."`
}

// TopInvoices sums up a month. Only Invoices and Matches depend on the search.
type TopInvoices struct {
	Month    string            `json:"month" doc:"The billing month, such as 2026-12."`
	Ended    bool              `json:"ended" doc:"Whether the month is over."`
	Closing  *invoice.Closing  `json:"closing,omitempty" doc:"When and by whom the month was closed. Prices are not included. Omitted while the invoices are drafts."`
	Totals   map[string]string `json:"totals" doc:"The sum of all invoices in each currency, as decimal strings."`
	Count    int               `json:"count" doc:"The total number of invoices for the month."`
	Matches  int               `json:"matches" doc:"The number of invoices that match the search."`
	Invoices []invoice.Invoice `json:"invoices" doc:"The largest invoices that match the search. A customer with exactly that name comes first."`
	Unpriced int64             `json:"unpriced_requests" doc:"The number of requests that are not on any invoice."`
	Notices  []invoice.Notice  `json:"notices,omitempty" doc:"Notices to review before you send the invoices. Unlike gaps, they don't mean that usage is missing."`
	report.Coverage
}
