package request

import "weir/internal/customer"

// Caller is who a request has proven to be. The zero value is nobody.
type Caller struct {
	Name     string             // the customer's; a token or certificate may name one that the directory lacks
	Customer *customer.Customer // nil: the directory has none of that name
	Plan     string             // the customer's, or that of anonymous callers
	KeyID    string             // "": the proof was no API key
}
