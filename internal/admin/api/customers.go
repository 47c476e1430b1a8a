package api

import (
	"net/http"
	"time"

	"weir/gateway/policy"
	"weir/internal/config"
	"weir/internal/usage/invoice"
)

// The endpoints of customers. A write is active at this gateway when it is answered.
var (
	ListCustomers = endpoint[CustomersQuery, CustomerPage](Spec{
		Pattern:      "GET /api/v1/customers",
		Role:         Viewer,
		ForRegistrar: true,
		Summary:      "List customers, sorted by name",
	})

	GetCustomer = endpoint[CustomerPath, CustomerDetails](Spec{
		Pattern:      "GET /api/v1/customers/{name}",
		Role:         Viewer,
		ForRegistrar: true,
		Summary:      "Show a customer with its API keys, remaining limits and current bill",
	})

	CreateCustomer = endpoint[CustomerCreation, Customer](Spec{
		Pattern:      "POST /api/v1/customers",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Create a customer",
		Audit:        "create customer",
		Stores:       true,
		Statuses:     []int{http.StatusCreated},
		Headers:      revisionHeaders,
	})

	ChangeCustomer = endpoint[CustomerUpdate, Customer](Spec{
		Pattern:      "PATCH /api/v1/customers/{name}",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Change a customer's plan, custom limits, details or suspension",
		Audit:        "change customer",
		Stores:       true,
		Headers:      revisionHeaders,
		Media:        []string{mediaJSON, "application/merge-patch+json"},
	})

	DeleteCustomer = endpoint[CustomerPath, DeletedCustomer](Spec{
		Pattern:      "DELETE /api/v1/customers/{name}",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Delete a customer and revoke its API keys; existing charges are still invoiced",
		Audit:        "delete customer",
		Stores:       true,
		Headers:      revisionHeaders,
	})
)

// MaxPage bounds the customers or keys in one response.
const MaxPage = 1000

// Paging selects a page of a sorted list.
type Paging struct {
	After string `query:"after" doc:"The pagination cursor, from the 'next' field of the previous page."`
	Limit Limit  `query:"limit" default:"100" min:"1" doc:"The maximum number of items per page, up to 1,000."`
}

// Size returns how many items the page may have.
func (p Paging) Size() int { return min(p.Limit.Int(), MaxPage) }

// CustomersQuery selects customers.
type CustomersQuery struct {
	Search    string `query:"search" doc:"Return only customers whose name contains this text, ignoring case."`
	Plan      string `query:"plan" doc:"Return only customers on this plan."`
	Suspended bool   `query:"suspended" doc:"Return only suspended customers."`
	Sort      string `query:"sort" default:"name" enum:"name,match" doc:"The sort order. 'match' returns one page of the best matches for the search: the exact name, then names that begin with the text, shorter names first."`
	Paging
}

// ByMatch reports whether the best matches come first.
func (q CustomersQuery) ByMatch() bool { return q.Sort == "match" }

func (q *CustomersQuery) validate(*Call) error {
	if q.ByMatch() && q.After != "" {
		return BadRequest("Results sorted by match have only one page. Omit the `after` parameter, or sort by name.")
	}
	return nil
}

// CustomerPath names a customer.
type CustomerPath struct {
	Name string `path:"name" doc:"The customer's name."`
}

// CustomerCreation asks for a customer.
type CustomerCreation struct {
	Body NewCustomer `body:"json"`
}

// NewCustomer is a customer to create.
type NewCustomer struct {
	Name string `json:"name" doc:"A unique name for the customer."`
	CustomerChange
}

// CustomerUpdate asks to change a customer.
type CustomerUpdate struct {
	CustomerPath
	Body CustomerChange `body:"json"`
}

// CustomerChange sets a customer's properties. Those that it leaves out stay as they are.
type CustomerChange struct {
	Plan      *string                 `json:"plan,omitempty" doc:"The plan to assign. An empty string removes the plan. Omit it to keep the current plan."`
	From      string                  `json:"from,omitempty" doc:"When the plan takes effect: a date or time in usage.timezone, or a duration from now. Defaults to now."`
	Details   map[string]string       `json:"details,omitempty" doc:"Billing details to show on invoices. Null or an empty string removes an entry, and omitted entries are unchanged."`
	Suspended *bool                   `json:"suspended,omitempty" doc:"Whether to suspend the customer. Omit it to keep the current state."`
	Limits    map[string]*LimitChange `json:"limits,omitempty" doc:"Custom limits, by policy. Null removes a custom limit, and omitted policies are unchanged."`
}

// LimitChange replaces a customer's own limit for a policy.
type LimitChange struct {
	Limit *config.Units `json:"limit" doc:"The custom limit, in units or as a size such as 10GiB. -1 means unlimited."`
	Burst config.Units  `json:"burst,omitempty" doc:"The custom burst size, in units or as a size, if any."`
	Until string        `json:"until,omitempty" doc:"When the custom limit expires: a date or time in usage.timezone, or a duration such as 30d. Defaults to no expiry."`
}

// Customer is a customer as the API shows it.
type Customer struct {
	Name      string                   `json:"name" doc:"The customer's name."`
	Plan      string                   `json:"plan" doc:"The customer's current plan. Empty if the customer has no plan."`
	Suspended bool                     `json:"suspended" doc:"Whether the customer is suspended."`
	Limits    map[string]CustomerLimit `json:"limits,omitempty" doc:"The customer's unexpired custom limits, by policy."`
	Since     time.Time                `json:"since,omitzero" doc:"When the current plan took effect."`
	Next      *PlanPeriod              `json:"next,omitempty" doc:"The next scheduled plan change, if any."`
	Details   map[string]string        `json:"details,omitempty" doc:"The customer's billing details, such as an address."`
	Source    string                   `json:"source" doc:"Where the customer is defined: file or api."`
	Warnings  []string                 `json:"warnings,omitempty" doc:"Warnings about the request or its result."`
}

// CustomerLimit is a customer's own limit for a policy.
type CustomerLimit struct {
	Limit int64          `json:"limit" doc:"The custom limit, in units. -1 means unlimited."`
	Burst int64          `json:"burst,omitempty" doc:"The custom burst size, in units, if any."`
	Until time.Time      `json:"until,omitzero" doc:"When the custom limit expires. Omitted if it never expires."`
	Then  *CustomerLimit `json:"then,omitempty" doc:"The custom limit that applies after this one expires, if any."`
}

// CustomerPage is a part of the list of customers.
type CustomerPage struct {
	Customers []Customer `json:"customers" doc:"The customers on this page, sorted by name."`
	Total     int        `json:"total" doc:"The number of matching customers across all pages."`
	Next      string     `json:"next,omitempty" doc:"The cursor for the next page. Pass it in the 'after' parameter. Omitted on the last page."`
}

// CustomerDetails is all that the fleet knows of a customer.
type CustomerDetails struct {
	Customer
	History  []PlanPeriod           `json:"history" doc:"The customer's plan history."`
	Keys     []APIKey               `json:"keys" doc:"Up to 100 of the customer's API keys, with active keys first."`
	KeyCount int                    `json:"key_count" doc:"The total number of API keys that the customer has."`
	Left     []policy.CustomerLimit `json:"left" doc:"The customer's limit and remaining units under each policy."`
	TopUps   []TopUp                `json:"top_ups,omitempty" doc:"The customer's 100 most recent top-ups, newest first."`
	Refusals Refusals               `json:"refusals" doc:"The customer's 10 latest runs of refusals in the last 14 days."`
	Bill     CustomerBill           `json:"bill" doc:"The customer's charges for the current month so far."`
}

// PlanPeriod says which plan a customer had, until the next period.
type PlanPeriod struct {
	From time.Time `json:"from" doc:"When the plan takes effect."`
	Plan string    `json:"plan" doc:"The plan's name. Empty for a period without a plan."`
}

// CustomerBill is what a customer owes for the current month so far.
type CustomerBill struct {
	Month    string            `json:"month" doc:"The billing month, such as 2026-12."`
	Invoices []invoice.Invoice `json:"invoices" doc:"The customer's invoices for the month so far, one per currency."`
	Complete bool              `json:"complete" doc:"Whether the response includes all usage for the period, apart from accepted gaps."`
	Closed   bool              `json:"closed" doc:"Whether the month was closed early. If so, the rest of the month's usage goes on the next invoice."`
	Error    string            `json:"error,omitempty" doc:"Why the bill could not be calculated."`
}

// DeletedCustomer is the response to a deletion.
type DeletedCustomer struct {
	Name        string   `json:"name" doc:"The customer's name."`
	RevokedKeys int      `json:"revoked_keys" doc:"The number of API keys that were revoked."`
	Warnings    []string `json:"warnings,omitempty" doc:"Warnings about the request or its result."`
}

func (c *Customer) warnings() *[]string { return &c.Warnings }

func (c *DeletedCustomer) warnings() *[]string { return &c.Warnings }
