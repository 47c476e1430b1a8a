package expr

import (
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

// This file shows the price of a model API's call to CEL.

// Priced is a Request that estimates its price, or a Response that knows it. The price is in millionths of a currency.
type Priced interface {
	Price() (int64, error)
}

const (
	varRequestPrice  = "request.price"
	varResponsePrice = "response.price"

	priceElsewhere = "column 1: request.price and response.price are available only in a policy's `cost` and `settle`"
)

// priceValue returns the price of a request or a response.
func priceValue(of any) ref.Val {
	priced, ok := of.(Priced)
	if !ok {
		return types.WrapErr(ErrNoTokens)
	}
	amount, err := priced.Price()
	if err != nil {
		return types.WrapErr(err)
	}
	return types.Int(amount)
}

// ReadsPrice reports whether the expression, which may be nil, uses request.price.
func (p *Program) ReadsPrice() bool { return p != nil && p.price }

// ReadsPrice reports whether the expression, which may be nil, uses request.price or response.price.
func (s *Settle) ReadsPrice() bool { return s != nil && s.price }
