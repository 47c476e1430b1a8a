package loadgen

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// ParseTenants reads a count, as in "20", or names with optional weights, as in "acme=8,globex".
// Counted tenants are named tenant-1 and so on, and weighted by skew as keys are.
func ParseTenants(text string, skew float64) ([]Tenant, error) {
	var tenants []Tenant
	if n, err := strconv.Atoi(cmp.Or(text, "0")); err == nil {
		if n < 0 || n > maxTenants {
			return nil, fmt.Errorf("the number of tenants must be between 0 and %d", maxTenants)
		}
		for i := range n {
			tenants = append(tenants, Tenant{"tenant-" + strconv.Itoa(i+1), zipf(i, skew)})
		}
		return tenants, nil
	}
	for item := range strings.SplitSeq(text, ",") {
		name, number, _ := strings.Cut(strings.TrimSpace(item), "=")
		weight, err := strconv.ParseFloat(cmp.Or(number, "1"), 32)
		if err != nil || !(weight > 0) || math.IsInf(weight, 0) {
			return nil, fmt.Errorf("tenant %q needs a weight above 0, as in acme=8", item)
		}
		tenants = append(tenants, Tenant{name, weight})
	}
	return tenants, nil
}

func zipf(rank int, skew float64) float64 { return math.Pow(float64(rank+1), -skew) }

// caller is the sender of a request. Either field may be empty.
type caller struct{ tenant, key string }

// identify sets the headers that name the caller.
func (c caller) identify(o *Options, set func(name, value string)) {
	if c.tenant != "" {
		set(o.TenantHeader, c.tenant)
	}
	if c.key != "" {
		set(o.KeyHeader, c.key)
	}
}

// population holds every caller with its cumulative weight.
type population struct {
	callers []caller
	upTo    []float64
}

func newPopulation(o *Options) population {
	tenants := o.Tenants
	if len(tenants) == 0 {
		tenants = []Tenant{{}}
	}
	var p population
	var sum float64
	for _, t := range tenants {
		for k := range max(1, o.Keys) {
			c := caller{tenant: t.Name}
			if o.Keys > 0 {
				c.key = strings.TrimPrefix(t.Name+"-user-", "-") + strconv.Itoa(k+1)
			}
			sum += cmp.Or(t.Weight, 1) * zipf(k, o.Skew)
			p.callers, p.upTo = append(p.callers, c), append(p.upTo, sum)
		}
	}
	return p
}

// pick returns the caller of request n. Multiples of the golden ratio cover the weights evenly, so even a short run has the
// right shares, and every run is the same.
func (p *population) pick(n uint64) caller {
	const golden = 0x9E3779B97F4A7C15 // 2^64/φ
	i, _ := slices.BinarySearch(p.upTo, float64(n*golden>>11)/(1<<53)*p.upTo[len(p.upTo)-1])
	return p.callers[i]
}
