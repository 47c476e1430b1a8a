// Package htbtest is an oracle for the division of a link. It shares no code with package htb: it pours out the total in
// small drops, flow by flow.
package htbtest

// Flow is a busy flow. Its ceiling is its own rate, or what its client can take if that is less.
type Flow struct{ Guarantee, Weight, Ceiling float64 }

// Shares returns the rate of each flow.
func Shares(total float64, flows []Flow) []float64 {
	rates := make([]float64, len(flows))

	// The flows without a guarantee get their 5 % first. It counts toward their share by weight.
	left := total - pour(total/20, flows, rates, func(i int) (float64, bool) {
		return rates[i] / flows[i].Weight, flows[i].Guarantee == 0
	})

	// The guarantees fill up in proportion.
	left -= pour(left, flows, rates, func(i int) (float64, bool) {
		return rates[i] / flows[i].Guarantee, rates[i] < flows[i].Guarantee
	})

	pour(left, flows, rates, func(i int) (float64, bool) {
		return (rates[i] - flows[i].Guarantee) / flows[i].Weight, true
	})
	return rates
}

// pour gives each drop of an amount to the eligible flow with the lowest rank, and returns how much has found a place.
func pour(amount float64, flows []Flow, rates []float64, rank func(i int) (value float64, isEligible bool)) (poured float64) {
	drops := max(20_000, 400*len(flows))
	for range drops {
		best, lowest := -1, 0.0
		for i := range flows {
			if value, isEligible := rank(i); isEligible && rates[i] < flows[i].Ceiling && (best < 0 || value < lowest) {
				best, lowest = i, value
			}
		}
		if best < 0 {
			break
		}
		rates[best] += amount / float64(drops)
		poured += amount / float64(drops)
	}
	return poured
}
