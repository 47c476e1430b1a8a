package invoice

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/internal/usage"
	"weir/internal/usage/report"
)

func indexOf(t rapid.TB, sources ...string) conditionIndex {
	by := []string{"tenant", "plan"}
	env, err := expr.NewEnv(by)
	if err != nil {
		t.Fatal(err)
	}
	conditions := make([]*condition, len(sources))
	for i, source := range sources {
		if conditions[i], err = compileCondition(env, by, source); err != nil {
			t.Fatal(err)
		}
	}
	return indexConditions(conditions)
}

func TestIndexFindsWhatEvaluationDoes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		term := func() string {
			return pick(t, "tenant", "plan") + pick(t, ` == "a"`, ` == "b"`, ` != "a"`, ` == ""`, ` in ["b", "c"]`, `.startsWith("a")`, ` == plan`)
		}
		var sources []string
		for range 4 {
			sources = append(sources, pick(t, term(), term()+" && "+term(), term()+" || "+term(), "!("+term()+" || "+term()+") && "+term()))
		}
		x := indexOf(t, sources...)
		values := []string{pick(t, "a", "ab", "b", "c", "d", ""), pick(t, "a", "ab", "b", "c", "d", "")}
		var want []int
		for i, c := range x.conditions {
			if holds, _ := c.program.Bool(payerValues{values: values}); holds {
				want = append(want, i)
			}
		}
		if got, err := x.holding(values); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%q for %q: got %v, %v; want %v", sources, values, got, err, want)
		}
	})
}

func TestConditionsOfOtherPayersAreNotTried(t *testing.T) {
	for _, form := range []string{
		`tenant == "t%d"`,
		`plan == "pro" && tenant == "t%d"`,
		`tenant == "t%d" || tenant == "u%[1]d"`,
		`tenant == "t%d" && plan.startsWith("p")`,
	} {
		x := indexOf(t, fmt.Sprintf(form, 1), fmt.Sprintf(form, 2), fmt.Sprintf(form, 3))
		if tried := slices.Concat(x.general, x.byValue[dimensionValue{0, "t2"}], x.byValue[dimensionValue{1, "pro"}]); len(tried) != 1 {
			t.Errorf("%s: tries %v", form, tried)
		}
	}
}

func TestCancelledCalculationStops(t *testing.T) {
	at := time.Date(2026, 12, 3, 0, 0, 0, 0, time.UTC)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, prices := range [][]config.Price{nil, {{Price: "1", Per: 1}}} {
		q := usage.Query{From: at, To: at.Add(time.Hour)}
		if _, err := MakeWithPlans(ctx, ledger{request("a", "x", at, 1)}, prices, nil, report.Schema{Zone: time.UTC}, q, at); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
}
