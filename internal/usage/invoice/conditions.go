package invoice

import (
	"fmt"
	"slices"

	"weir/internal/match/expr"
)

// maxTrials bounds the evaluations that decide whether a condition needs one of the values that it names.
const maxTrials = 64

// condition is a compiled "when".
type condition struct {
	source  string
	program *expr.Program
	named   map[int][]string // the values that it compares whole, by dimension
	needs   []int            // the dimensions that must have one of those values
}

func compileCondition(env *expr.Env, by []string, source string) (*condition, error) {
	program, err := env.Compile(source, expr.Bool)
	if err != nil {
		return nil, err
	}
	c := &condition{source: source, program: program, named: map[int][]string{}}
	eq, implied := program.Implies()
	required := slices.Index(by, eq.Name)
	if program.Exact() && required >= 0 {
		c.named[required] = eq.Values
		c.needs = []int{required}
		return c, nil
	}
	for _, dimension := range program.Uses() {
		if values, only := program.Compared(by[dimension]); only {
			c.named[dimension] = values
		}
	}
	if len(c.named) == len(program.Uses()) {
		for _, dimension := range program.Uses() {
			if c.failsWithout(dimension, len(by)) {
				c.needs = append(c.needs, dimension)
			}
		}
	}
	if len(c.needs) == 0 && implied && required >= 0 {
		if c.named[required] == nil {
			c.named[required] = eq.Values
		}
		c.needs = []int{required}
	}
	return c, nil
}

// failsWithout reports whether c is false for every payer that has none of the named values in a dimension.
// All values that c does not name are alike to it, so one stands for them.
func (c *condition) failsWithout(dimension, dimensions int) bool {
	const unnamed = "\xff" // a literal is valid UTF-8
	trials := [][]string{slices.Repeat([]string{unnamed}, dimensions)}
	for other, values := range c.named {
		if other == dimension {
			continue
		}
		if len(trials)*(len(values)+1) > maxTrials {
			return false
		}
		for _, trial := range trials {
			for _, value := range values {
				next := slices.Clone(trial)
				next[other] = value
				trials = append(trials, next)
			}
		}
	}
	return !slices.ContainsFunc(trials, func(values []string) bool {
		holds, err := c.program.Bool(payerValues{values: values})
		return holds || err != nil
	})
}

// payerValues shows a payer to conditions. Validation ensures that they read only dimensions.
type payerValues struct {
	expr.Request
	values []string
}

func (p payerValues) Dimension(i int) (string, bool) { return p.values[i], p.values[i] != "" }

// dimensionValue is a dimension, by its position in usage.by, with a value.
type dimensionValue struct {
	dimension int
	value     string
}

// conditionIndex finds the conditions that hold for a payer, without evaluating those that name other payers.
type conditionIndex struct {
	conditions []*condition // nil holds for everyone
	general    []int
	byValue    map[dimensionValue][]int
}

// indexConditions files each condition under the dimension whose values the fewest others name.
func indexConditions(conditions []*condition) conditionIndex {
	x := conditionIndex{conditions: conditions, byValue: map[dimensionValue][]int{}}
	mentions := map[dimensionValue]int{}
	for _, c := range conditions {
		if c == nil {
			continue
		}
		for _, dimension := range c.needs {
			for _, value := range c.named[dimension] {
				mentions[dimensionValue{dimension, value}]++
			}
		}
	}
	for i, c := range conditions {
		if c == nil || len(c.needs) == 0 {
			x.general = append(x.general, i)
			continue
		}
		crowd := map[int]int{}
		for _, dimension := range c.needs {
			for _, value := range c.named[dimension] {
				crowd[dimension] += mentions[dimensionValue{dimension, value}]
			}
		}
		rarest := slices.MinFunc(c.needs, func(a, b int) int { return crowd[a] - crowd[b] })
		for _, value := range c.named[rarest] {
			key := dimensionValue{rarest, value}
			x.byValue[key] = append(x.byValue[key], i)
		}
	}
	return x
}

// holding returns the positions of the conditions that hold, in order.
func (x *conditionIndex) holding(values []string) ([]int, error) {
	candidates := slices.Clone(x.general)
	for dimension, value := range values {
		candidates = append(candidates, x.byValue[dimensionValue{dimension, value}]...)
	}
	slices.Sort(candidates)
	var found []int
	for _, i := range slices.Compact(candidates) {
		if c := x.conditions[i]; c != nil {
			holds, err := c.program.Bool(payerValues{values: values})
			if err != nil {
				return nil, fmt.Errorf("the condition %s failed: %w", c.source, err)
			}
			if !holds {
				continue
			}
		}
		found = append(found, i)
	}
	return found, nil
}
