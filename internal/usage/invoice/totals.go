package invoice

import "math/big"

// AddUp sets the amounts of the lines from their quantities and prices, and the total from those amounts.
func (in *Invoice) AddUp() {
	total := new(big.Rat)
	for _, l := range in.Lines {
		l.Amount = round(new(big.Rat).Mul(decimal(l.Price), big.NewRat(l.Quantity, l.Per)), in.Currency)
		total.Add(total, decimal(l.Amount))
	}
	in.Total = round(total, in.Currency)
}

// Totals is the sum of some invoices in each currency.
type Totals map[string]*big.Rat

// Add adds an invoice's total.
func (t Totals) Add(in *Invoice) {
	if t[in.Currency] == nil {
		t[in.Currency] = new(big.Rat)
	}
	t[in.Currency].Add(t[in.Currency], decimal(in.Total))
}

// Text returns the sums as Statement.Totals has them.
func (t Totals) Text() map[string]string {
	text := map[string]string{}
	for currency, sum := range t {
		text[currency] = round(sum, currency)
	}
	return text
}

// Collect returns the statement that produce returns, with the invoices that it visits.
func Collect(produce func(visit func(Invoice)) (*Statement, error)) (*Statement, error) {
	invoices := []Invoice{}
	s, err := produce(func(in Invoice) { invoices = append(invoices, in) })
	if err != nil {
		return nil, err
	}
	s.Invoices = invoices
	return s, nil
}
