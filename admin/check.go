package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"weir/config"
)

// Bounds on checks.
const (
	maxChecks = 1000          // in one call
	maxBatch  = 1 << 20       // bytes of a body
	maxTokens = 1_000_000_000 // that one check may ask for
	maxKey    = 1 << 10       // bytes of a key
	maxNamed  = 64            // policies that one check may name
)

// check answers one check, or many in one body. Either all of them are carried out or, after a fault in any, none.
func (s *Server) check(w http.ResponseWriter, r *http.Request) error {
	body, err := read(w, r, maxBatch, "application/json")
	if err != nil {
		return err
	}
	checks, many, err := parseChecks(body)
	if err != nil {
		return err
	}
	for i := range checks {
		if err := s.controller.CheckFault(checks[i]); err != nil {
			fault, ok := errors.AsType[config.Fault](err)
			if !ok {
				fault = config.Fault{Path: "metadata", Message: err.Error()}
			}
			if many {
				fault.Path = fmt.Sprintf("checks[%d].%s", i, fault.Path)
			}
			return problem{Status: http.StatusUnprocessableEntity, Detail: "Nothing was spent.", Faults: []config.Fault{fault}}
		}
	}
	if who(r).role < checker && slices.ContainsFunc(checks, CheckRequest.spends) {
		return s.forbid(r, `may only look, with "tokens": 0; to spend`, "checker or admin")
	}
	results := make([]CheckResult, len(checks))
	for i, c := range checks {
		results[i] = s.controller.Check(c)
		results[i].Key = c.Key
		if results[i].Decisions == nil {
			results[i].Decisions = []CheckDecision{}
		}
	}
	if many {
		return sendJSON(w, map[string][]CheckResult{"results": results})
	}
	one, status := &results[0], http.StatusOK
	for name, value := range one.Headers {
		w.Header()[name] = []string{value} // Set would respell RateLimit
	}
	if !one.Allowed {
		status = http.StatusTooManyRequests
		if one.RetryAfterMS > 0 {
			w.Header().Set("Retry-After", strconv.FormatInt((one.RetryAfterMS-1)/1000+1, 10))
		}
	}
	return send(w, status, "application/json", one)
}

// checkBody is a check as it is sent. Everywhere in it, null means absent.
type checkBody struct {
	Key      *string            `json:"key"`
	Tokens   *int64             `json:"tokens"`
	Metadata map[string]*scalar `json:"metadata"`
	Policies []string           `json:"policies"`
}

// parseChecks returns the checks of a body and whether they stood in a list, or what is wrong with it.
func parseChecks(body []byte) (checks []CheckRequest, many bool, err error) {
	var form struct {
		Key      *string            `json:"key"`
		Tokens   *int64             `json:"tokens"`
		Metadata map[string]*scalar `json:"metadata"`
		Policies []string           `json:"policies"`
		Checks   *json.RawMessage   `json:"checks"`
	}
	if err := decode(body, &form); err != nil {
		return nil, false, badRequest(malformed, place(body, err))
	}
	sent := []checkBody{{Key: form.Key, Tokens: form.Tokens, Metadata: form.Metadata, Policies: form.Policies}}
	if many = form.Checks != nil; many {
		if form.Key != nil || form.Tokens != nil || form.Metadata != nil || form.Policies != nil {
			return nil, true, badRequest("Send one check, with key, or a list of them in checks, not both.")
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
		return nil, many, problem{Status: http.StatusUnprocessableEntity, Detail: fmt.Sprintf("Nothing was spent: %s: %s.", faults[0].Path, faults[0].Message), Faults: faults}
	}
	return checks, many, nil
}

// listOf decodes a list, which is valid JSON, and no more of it than there may be.
func listOf(list []byte) ([]checkBody, error) {
	d := json.NewDecoder(bytes.NewReader(list))
	d.DisallowUnknownFields()
	if begin, err := d.Token(); err != nil || begin != json.Delim('[') {
		return nil, badRequest(malformed, config.Fault{Path: "checks", Message: "must be a list of checks"})
	}
	var all []checkBody
	for d.More() {
		if len(all) == maxChecks {
			return nil, problem{Status: http.StatusUnprocessableEntity, Detail: fmt.Sprintf("Nothing was spent: one call takes up to %d checks. Send several.", maxChecks)}
		}
		var c checkBody
		if err := d.Decode(&c); err != nil {
			f := config.Fault{Path: fmt.Sprintf("checks[%d]", len(all)), Message: place(list, err).Message}
			if kind := (*json.UnmarshalTypeError)(nil); errors.As(err, &kind) {
				if f.Path += "." + kind.Field; kind.Field == "" {
					f.Path, f.Message = fmt.Sprintf("checks[%d]", len(all)), "must be a check, not "+kind.Value
				}
			}
			return nil, badRequest(malformed, f)
		}
		all = append(all, c)
	}
	return all, nil
}

// request returns b as the controller takes it, and its faults with path before each field.
func (b *checkBody) request(path string) (c CheckRequest, faults []config.Fault) {
	switch {
	case b.Key == nil || *b.Key == "":
		faults = append(faults, config.Fault{Path: path + "key", Message: `is missing: name the client, for example "user:12345"`})
	case len(*b.Key) > maxKey:
		faults = append(faults, config.Fault{Path: path + "key", Message: fmt.Sprintf("has %d bytes, but at most %d are allowed", len(*b.Key), maxKey)})
	default:
		c.Key = *b.Key
	}
	if b.Tokens != nil && (*b.Tokens < 0 || *b.Tokens > maxTokens) {
		faults = append(faults, config.Fault{Path: path + "tokens", Message: fmt.Sprintf("must be 0 to %d, not %d", maxTokens, *b.Tokens)})
	}
	if n := len(b.Policies); b.Policies != nil && (n == 0 || n > maxNamed) {
		message := fmt.Sprintf("has %d names: write 1 to %d, or leave it out for all policies that apply", n, maxNamed)
		faults = append(faults, config.Fault{Path: path + "policies", Message: message})
	}
	c.Tokens = b.Tokens
	c.Policies = b.Policies
	c.Metadata = make(map[string]string, len(b.Metadata))
	for name, value := range b.Metadata {
		if value != nil {
			c.Metadata[name] = string(*value)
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
		return json.Unmarshal(b, (*string)(v))
	case '{', '[':
		return errors.New("a value of metadata must be a string, a number or a bool")
	}
	*v = scalar(b)
	return nil
}
