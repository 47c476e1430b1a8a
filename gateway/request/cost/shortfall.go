package cost

import (
	"strconv"

	"weir/internal/usage/invoice"
)

// Shortfall says why a request's cost doesn't fit into a limit. The zero value says nothing. Without a currency, its methods
// allocate only to grow the buffer.
type Shortfall struct {
	Cause      Cause
	IsEstimate bool  // The response would have corrected Cost.
	Cost       int64 // It is 0 if the request pays only afterwards.
	Left       int64
	Capacity   int64 // This is the most that the limit ever has left.

	Currency string // If it is set, the numbers are millionths of it.

	MaxTokens      int64  // largest output limit with which a model call would fit, or 0
	MaxTokensField string // name of that limit in the request
}

// Cause is the kind of a [Shortfall].
type Cause uint8

// The causes.
const (
	Spent        Cause = iota + 1
	OnlyReserved       // The request may fit when running requests have been settled.
	TooLarge           // The cost is above the capacity, and no top-up can raise that.
)

// AppendText appends "; " and a clause for people, which needs no escaping in JSON.
func (s *Shortfall) AppendText(b []byte) []byte {
	if s.Cause == 0 {
		return b
	}
	b = s.appendCause(b)
	if s.MaxTokens == 0 {
		return b
	}
	b = append(append(b, "; it would fit with "...), s.MaxTokensField...)
	return appendNumber(b, " of at most ", s.MaxTokens)
}

func (s *Shortfall) appendCause(b []byte) []byte {
	switch {
	case s.Cost == 0:
		b = append(b, "; this request is charged afterwards"...)
	case s.IsEstimate:
		b = s.appendAmount(b, "; this request costs an estimated ", s.Cost)
	default:
		b = s.appendAmount(b, "; this request costs ", s.Cost)
	}
	b = s.appendAmount(b, ", with ", s.Left)
	b = append(b, " left"...)

	switch {
	case s.Cause == TooLarge:
		return s.appendAmount(b, ", and waiting will not help because no request may cost more than ", s.Capacity)
	case s.Left >= max(1, s.Cost): // Left counts the whole fleet, and this gateway has only a share of it.
		return append(b, ", but other gateways hold those units for the moment"...)
	case s.Cause == OnlyReserved:
		return append(b, ", but more may be free soon because running requests have reserved units"...)
	}
	return b
}

// AppendMembers appends the numbers to a JSON object that has members already.
func (s *Shortfall) AppendMembers(b []byte) []byte {
	if s.Cause == 0 {
		return b
	}
	b = appendNumber(b, `,"cost":`, s.Cost)
	b = appendNumber(b, `,"remaining":`, s.Left)
	if s.MaxTokens > 0 {
		b = appendNumber(b, `,"max_tokens":`, s.MaxTokens)
	}
	if s.Currency == "" {
		return b
	}
	return strconv.AppendQuote(append(b, `,"currency":`...), s.Currency)
}

func (s *Shortfall) appendAmount(b []byte, before string, n int64) []byte {
	if s.Currency == "" {
		return appendNumber(b, before, n)
	}
	b = append(b, before...)
	return append(b, invoice.FormatMillionths(max(0, n), s.Currency)...)
}

func appendNumber(b []byte, before string, n int64) []byte {
	return strconv.AppendInt(append(b, before...), n, 10)
}
