package api

import (
	"weir/usage/invoice"
	"weir/usage/report"
)

// GetTopInvoices is a view of a month that stays small with any number of customers.
var GetTopInvoices = endpoint[TopInvoicesQuery, TopInvoices](Spec{
	Pattern: "GET /api/v1/invoice/top",
	Role:    Viewer,
	Summary: "Show a month's totals, and only its largest invoices",
	Slow:    true,
})

// TopInvoicesQuery chooses the month and the invoices to list.
type TopInvoicesQuery struct {
	Month  string `query:"month" doc:"Such as 2026-12, or last. The default is this month."`
	Search string `query:"search" doc:"A part of the customer's name or the invoice's number, in any letter case."`
	Limit  Limit  `query:"limit" default:"100" min:"1"`
}

// TopInvoices sums up a month. Only Invoices and Matches depend on the search.
type TopInvoices struct {
	Month    string            `json:"month"`
	Ended    bool              `json:"ended"`
	Closing  *invoice.Closing  `json:"closing,omitempty"` // without its prices
	Totals   map[string]string `json:"totals"`            // by currency
	Count    int               `json:"count"`
	Matches  int               `json:"matches"`
	Invoices []invoice.Invoice `json:"invoices"`
	Unpriced int64             `json:"unpriced_requests"`
	Notices  []invoice.Notice  `json:"notices,omitempty"`
	report.Coverage
}
