// Package customer knows a gateway's customers and their API keys. It does no I/O and reads no clock.
package customer

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Customer is somebody who calls the API and pays for it. It is immutable: a change makes a new value.
type Customer struct {
	Name      string
	Plan      string // "": none
	Suspended bool
	Deleted   bool     // only Billable yields such a customer
	Limits    []Limit  // its own, which come before the plan's
	Credits   []Credit // Its top-ups, which a Directory fills in.
	History   []Period // oldest first; empty for a customer of the file that has no dates
	Ahead     []Period // the changes of plan that are still to come, earliest first

	Details map[string]string // for its invoices, such as its address
}

// Limit is a customer's own limit for one policy. The control store holds its JSON, and that of Period.
type Limit struct {
	Policy string    `json:"policy"`
	Limit  int64     `json:"limit"`
	Burst  int64     `json:"burst,omitempty"` // 0: as Limit
	Until  time.Time `json:"until,omitzero"`  // zero: for ever
}

// Period says which plan a customer had, from a moment until the next period.
type Period struct {
	From time.Time `json:"from,omitzero"`
	Plan string    `json:"plan,omitempty"` // "": none, or the customer was deleted

	// Undone and SetBack are the Unix times at which the change to this plan was taken back, or 0. Undone is for an undo,
	// and SetBack for any change to the previous plan.
	Undone  int64 `json:"undone,omitempty"`
	SetBack int64 `json:"set_back,omitempty"`
}

// Limits on names, in bytes.
const (
	MaxName  = 128
	maxScope = 128
)

// MaxScopes bounds the scopes of a key.
const MaxScopes = 64

// CheckName returns an error unless name can be a customer's. It allows what tokens and certificates use as ids, and the names of
// companies in any script.
func CheckName(name string) error {
	first, _ := utf8.DecodeRuneInString(name)
	switch {
	case name == "":
		return errors.New("the customer's name is missing")
	case len(name) > MaxName:
		return fmt.Errorf("the name %.40q… is %d bytes long; the limit is %d", name, len(name), MaxName)
	case strings.ContainsFunc(name, unfitForName):
		return fmt.Errorf("%+q is not a valid customer name: use letters, digits, spaces, punctuation and symbols, except < > { } \\ and `", name)
	case strings.ContainsRune(formulaStarts, first):
		return fmt.Errorf("%q is not a valid customer name: remove the leading %c, which spreadsheets treat as the start of a formula", name, first)
	case strings.TrimFunc(name, isBlank) != name:
		return fmt.Errorf("%+q is not a valid customer name: remove leading and trailing spaces", name)
	case !strings.ContainsFunc(name, isLetterOrNumber) && first != '_' && first != '-':
		return fmt.Errorf("%q is not a valid customer name: include at least one letter or digit", name)
	case strings.HasPrefix(name, "weir:"):
		return fmt.Errorf("%q is not a valid customer name: the weir: prefix is reserved for usage reports", name)
	}
	return nil
}

// formulaStarts can't begin a name. Tables of usage escape the other characters that a spreadsheet may take for a formula.
const formulaStarts = "=＝"

func unfitForName(r rune) bool {
	return !unicode.IsGraphic(r) && !isJoiner(r) || r == utf8.RuneError || strings.ContainsRune("<>{}\\`", r)
}

// isJoiner reports whether r is one of the two invisible characters that Persian and Indic spelling needs.
func isJoiner(r rune) bool { return unicode.Is(unicode.Join_Control, r) }

func isBlank(r rune) bool { return unicode.IsSpace(r) || isJoiner(r) }

func isLetterOrNumber(r rune) bool { return unicode.In(r, unicode.Letter, unicode.Number) }

// CheckScopes returns an error unless a key can have these scopes. They have the form of OAuth scopes, without commas.
func CheckScopes(scopes []string) error {
	if len(scopes) > MaxScopes {
		return fmt.Errorf("too many scopes (%d): the limit is %d", len(scopes), MaxScopes)
	}
	unfit := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"\,`, r) }
	for _, scope := range scopes {
		if scope == "" || len(scope) > maxScope || strings.ContainsFunc(scope, unfit) {
			return fmt.Errorf("%.40q is not a valid scope: use 1 to %d ASCII characters without spaces, commas or quotes, such as orders:read",
				scope, maxScope)
		}
	}
	return nil
}
