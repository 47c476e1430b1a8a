package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"unicode/utf8"

	"weir/internal/config"
)

// Bounds on checks.
const (
	maxChecks = 1000          // in one call
	maxBatch  = 1 << 20       // bytes of a body
	maxTokens = 1_000_000_000 // that one check may ask for
	maxKey    = 1 << 10       // bytes of a key
	maxNamed  = 64            // policies that one check may name
)

func (x *Checks) parseBody(body []byte) error {
	checks, many, err := parseChecks(body)
	switch {
	case err != nil:
		return err
	case many:
		x.Body.Checks = checks
	default:
		x.Body.CheckRequest = &checks[0]
	}
	return nil
}

// sentCheck is a check as it is sent. null means absent, except in the fields that name a caller, a path or an address.
type sentCheck struct {
	Key      *string            `json:"key"`
	Tokens   *int64             `json:"tokens"`
	Metadata map[string]*scalar `json:"metadata"`
	Headers  map[string]string  `json:"headers"`
	Body     string             `json:"body"`
	Policies []string           `json:"policies"`
	Customer callerField        `json:"customer"`
	APIKey   callerField        `json:"api_key"`
}

// callerField tells a field that is empty or null from one that is absent. An application sends those for a client without a key.
type callerField struct {
	value   string
	present bool
}

// UnmarshalJSON takes a string or null.
func (f *callerField) UnmarshalJSON(b []byte) error {
	f.present = true
	return json.Unmarshal(b, &f.value)
}

// parseChecks returns the checks of a body and whether they stood in a list, or what is wrong with it.
func parseChecks(body []byte) (checks []CheckRequest, many bool, err error) {
	var form struct {
		Key      *string            `json:"key"`
		Tokens   *int64             `json:"tokens"`
		Metadata map[string]*scalar `json:"metadata"`
		Headers  map[string]string  `json:"headers"`
		Body     string             `json:"body"`
		Policies []string           `json:"policies"`
		Customer callerField        `json:"customer"`
		APIKey   callerField        `json:"api_key"`
		Checks   *json.RawMessage   `json:"checks"`
	}
	if err := decodeJSON(body, &form); err != nil {
		return nil, false, BadRequest(malformed, place(body, err))
	}
	sent := []sentCheck{{Key: form.Key, Tokens: form.Tokens, Metadata: form.Metadata, Policies: form.Policies, Customer: form.Customer, APIKey: form.APIKey}}
	sent[0].Body = form.Body
	sent[0].Headers = form.Headers
	many = form.Checks != nil
	if many {
		if form.Key != nil || form.Tokens != nil || form.Metadata != nil || form.Headers != nil || form.Policies != nil || form.Customer.value+form.APIKey.value+form.Body != "" {
			return nil, true, BadRequest("Send either a single check or a list in the `checks` field, not both.")
		}
		if sent, err = listOf(*form.Checks); err != nil {
			return nil, true, err
		}
	}
	var faults []config.Fault
	checks = make([]CheckRequest, len(sent))
	for i := range sent {
		path := ""
		if many {
			path = fmt.Sprintf("checks[%d].", i)
		}
		var wrong []config.Fault
		checks[i], wrong = sent[i].request(path)
		faults = append(faults, wrong...)
	}
	if len(faults) > 0 {
		detail := fmt.Sprintf("Nothing was charged: %s: %s.", faults[0].Path, faults[0].Message)
		return nil, many, &Problem{Status: http.StatusUnprocessableEntity, Detail: detail, Faults: faults}
	}
	return checks, many, nil
}

// listOf decodes a list, which is valid JSON, and no more of it than there may be.
func listOf(list []byte) ([]sentCheck, error) {
	d := json.NewDecoder(bytes.NewReader(list))
	d.DisallowUnknownFields()
	if begin, err := d.Token(); err != nil || begin != json.Delim('[') {
		return nil, BadRequest(malformed, config.Fault{Path: "checks", Message: "must be a list of checks"})
	}
	var all []sentCheck
	for d.More() {
		if len(all) == maxChecks {
			detail := fmt.Sprintf("Nothing was charged: a batch can contain at most %d checks. Split it into several requests.", maxChecks)
			return nil, &Problem{Status: http.StatusUnprocessableEntity, Detail: detail}
		}
		var c sentCheck
		if err := d.Decode(&c); err != nil {
			f := config.Fault{Path: fmt.Sprintf("checks[%d]", len(all)), Message: place(list, err).Message}
			kind, wrongType := errors.AsType[*json.UnmarshalTypeError](err)
			if wrongType && kind.Field == "" {
				f.Message = "must be a check object, not " + kind.Value
			} else if wrongType {
				f.Path += "." + kind.Field
			}
			return nil, BadRequest(malformed, f)
		}
		all = append(all, c)
	}
	return all, nil
}

// request returns b as Limits takes it, and its faults with path before each field.
func (b *sentCheck) request(path string) (c CheckRequest, faults []config.Fault) {
	c.Customer, c.APIKey = b.Customer.value, b.APIKey.value
	c.EmptyCredential = c.APIKey == "" && (b.APIKey.present || b.Customer.present && c.Customer == "")
	if c.Customer != "" && c.APIKey != "" {
		faults = append(faults, config.Fault{Path: path + "customer", Message: "cannot be combined with api_key, which already identifies the customer"})
	}
	switch {
	case (b.Key == nil || *b.Key == "") && (c.Customer+c.APIKey != "" || len(b.Headers) > 0):
	case (b.Key == nil || *b.Key == "") && (c.EmptyCredential || b.Headers != nil) && b.Metadata["endpoint"] != nil: // its route decides
		c.EmptyCredential = true
	case b.Key == nil || *b.Key == "":
		faults = append(faults, config.Fault{Path: path + "key", Message: `is missing: specify a client identifier, such as "user:12345"`})
	case len(*b.Key) > maxKey:
		faults = append(faults, config.Fault{Path: path + "key", Message: fmt.Sprintf("is %d bytes long, but the maximum is %d", len(*b.Key), maxKey)})
	default:
		c.Key = *b.Key
	}
	if b.Tokens != nil && (*b.Tokens < 0 || *b.Tokens > maxTokens) {
		faults = append(faults, config.Fault{Path: path + "tokens", Message: fmt.Sprintf("must be between 0 and %d, not %d", maxTokens, *b.Tokens)})
	}
	if n := len(b.Policies); b.Policies != nil && (n == 0 || n > maxNamed) {
		message := fmt.Sprintf("has %d names: specify 1 to %d, or omit it to use all policies that apply", n, maxNamed)
		faults = append(faults, config.Fault{Path: path + "policies", Message: message})
	}
	c.Tokens = b.Tokens
	c.Body = b.Body
	c.Headers = b.Headers
	c.Policies = b.Policies
	c.Metadata = make(map[string]string, len(b.Metadata))
	for name, value := range b.Metadata {
		if value != nil {
			c.Metadata[name] = string(*value)
		} else if name == "endpoint" || name == "path" || name == "ip" { // A null must not pass for a check without a route or client.
			c.Metadata[name] = ""
		}
	}
	return c, faults
}

// scalar is a string, a number or a bool of JSON, as text: numbers as they were written.
type scalar string

// UnmarshalJSON takes a string, a number or a bool.
func (v *scalar) UnmarshalJSON(b []byte) error {
	switch b[0] {
	case '"':
		if bytes.IndexByte(b, '\\') >= 0 || !utf8.Valid(b) {
			return json.Unmarshal(b, (*string)(v))
		}
		b = b[1 : len(b)-1]
	case '{', '[':
		return errors.New("metadata values must be strings, numbers or booleans")
	}
	*v = scalar(b)
	return nil
}
