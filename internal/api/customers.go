package api

import (
	"net/http"
	"time"

	"weir/gateway/policy"
	"weir/usage/invoice"
)

// The endpoints of customers. A write is active at this gateway when it is answered.
var (
	ListCustomers = endpoint[CustomersQuery, CustomerPage](Spec{
		Pattern:      "GET /api/v1/customers",
		Role:         Viewer,
		ForRegistrar: true,
		Summary:      "List the customers, by name",
	})

	GetCustomer = endpoint[CustomerPath, CustomerDetails](Spec{
		Pattern:      "GET /api/v1/customers/{name}",
		Role:         Viewer,
		ForRegistrar: true,
		Summary:      "Show a customer with its keys, what it has left, and this month's bill",
	})

	CreateCustomer = endpoint[CustomerCreation, Customer](Spec{
		Pattern:      "POST /api/v1/customers",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Create a customer",
		Audit:        "create customer",
		Statuses:     []int{http.StatusCreated},
		Headers:      revisionHeaders,
	})

	ChangeCustomer = endpoint[CustomerUpdate, Customer](Spec{
		Pattern:      "PATCH /api/v1/customers/{name}",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Change a customer's plan, own limits, details or suspension",
		Audit:        "change customer",
		Headers:      revisionHeaders,
		Media:        []string{mediaJSON, "application/merge-patch+json"},
	})

	DeleteCustomer = endpoint[CustomerPath, DeletedCustomer](Spec{
		Pattern:      "DELETE /api/v1/customers/{name}",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Delete a customer and revoke its keys; what it owes stays on the invoices",
		Audit:        "delete customer",
		Headers:      revisionHeaders,
	})
)

// MaxPage bounds the customers or keys in one response.
const MaxPage = 1000

// Paging selects a page of a sorted list.
type Paging struct {
	After string `query:"after" doc:"The value of next in the previous page."`
	Limit Limit  `query:"limit" default:"100" min:"1" doc:"At most 1000."`
}

// Size returns how many items the page may have.
func (p Paging) Size() int { return min(p.Limit.Int(), MaxPage) }

// CustomersQuery selects customers.
type CustomersQuery struct {
	Search    string `query:"search" doc:"A part of the name, in any letter case."`
	Plan      string `query:"plan" doc:"Only the customers with this plan."`
	Suspended bool   `query:"suspended" doc:"Only suspended customers."`
	Paging
}

// CustomerPath names a customer.
type CustomerPath struct {
	Name string `path:"name"`
}

// CustomerCreation asks for a customer.
type CustomerCreation struct {
	Body NewCustomer `body:"json"`
}

// NewCustomer is a customer to create.
type NewCustomer struct {
	Name string `json:"name"`
	CustomerChange
}

// CustomerUpdate asks to change a customer.
type CustomerUpdate struct {
	CustomerPath
	Body CustomerChange `body:"json"`
}

// CustomerChange sets a customer's properties. Those that it leaves out stay as they are.
type CustomerChange struct {
	Plan      *string                 `json:"plan,omitempty"`    // "": none
	From      string                  `json:"from,omitempty"`    // when the plan begins: a date or time in usage.timezone, or a duration; default: now
	Details   map[string]string       `json:"details,omitempty"` // for invoices; null or "" removes one, and those left out stay
	Suspended *bool                   `json:"suspended,omitempty"`
	Limits    map[string]*LimitChange `json:"limits,omitempty"` // by policy; null removes the customer's own limit
}

// LimitChange replaces a customer's own limit for a policy.
type LimitChange struct {
	Limit *int64 `json:"limit"` // -1: unlimited
	Burst int64  `json:"burst,omitempty"`
	Until string `json:"until,omitempty"` // a date or time in usage.timezone, or a duration such as 30d
}

// Customer is a customer as the API shows it.
type Customer struct {
	Name      string                   `json:"name"`
	Plan      string                   `json:"plan"`
	Suspended bool                     `json:"suspended"`
	Limits    map[string]CustomerLimit `json:"limits,omitempty"` // its own, by policy; only those that have not ended
	Since     time.Time                `json:"since,omitzero"`   // when the plan began
	Next      *PlanPeriod              `json:"next,omitempty"`   // the next change of plan, if one is dated ahead
	Details   map[string]string        `json:"details,omitempty"`
	Source    string                   `json:"source"` // file or api
	Warnings  []string                 `json:"warnings,omitempty"`
}

// CustomerLimit is a customer's own limit for a policy.
type CustomerLimit struct {
	Limit int64          `json:"limit"` // -1: unlimited
	Burst int64          `json:"burst,omitempty"`
	Until time.Time      `json:"until,omitzero"`
	Then  *CustomerLimit `json:"then,omitempty"` // This own limit applies after Until.
}

// CustomerPage is a part of the list of customers.
type CustomerPage struct {
	Customers []Customer `json:"customers"`
	Total     int        `json:"total"`          // that match, on all pages
	Next      string     `json:"next,omitempty"` // absent on the last page
}

// CustomerDetails is all that the fleet knows of a customer.
type CustomerDetails struct {
	Customer
	History  []PlanPeriod           `json:"history"`
	Keys     []APIKey               `json:"keys"` // at most 100, those that work first
	KeyCount int                    `json:"key_count"`
	Left     []policy.CustomerLimit `json:"left"`
	TopUps   []TopUp                `json:"top_ups,omitempty"` // These are the latest 100, newest first.
	Bill     CustomerBill           `json:"bill"`
}

// PlanPeriod says which plan a customer had, until the next period.
type PlanPeriod struct {
	From time.Time `json:"from"`
	Plan string    `json:"plan"`
}

// CustomerBill is what a customer owes for the current month so far.
type CustomerBill struct {
	Month    string            `json:"month"`
	Invoices []invoice.Invoice `json:"invoices"`
	Complete bool              `json:"complete"`
	Closed   bool              `json:"closed"`          // the month was closed early, so the next invoice has the rest of it
	Error    string            `json:"error,omitempty"` // why there is no bill
}

// DeletedCustomer is the response to a deletion.
type DeletedCustomer struct {
	Name        string   `json:"name"`
	RevokedKeys int      `json:"revoked_keys"`
	Warnings    []string `json:"warnings,omitempty"`
}

func (c *Customer) warnings() *[]string { return &c.Warnings }

func (c *DeletedCustomer) warnings() *[]string { return &c.Warnings }
