package htb

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"weir/shaping/htb/htbtest"
)

func TestDivide(t *testing.T) {
	gold := func(flows, guarantee float64) Class {
		return Class{Flows: flows, Guarantee: guarantee, Weight: 4, Ceiling: 100}
	}
	free := func(flows, ceiling float64) Class { return Class{Flows: flows, Weight: 1, Ceiling: ceiling} }
	for name, c := range map[string]struct {
		gold, free               Class
		goldRate, freeRate, kept float64
	}{
		"guarantee, then weight":     {gold(1, 20), free(4, 100), 60, 10, 1},
		"what a ceiling leaves":      {gold(1, 20), free(4, 1), 96, 1, 1},
		"the reserve":                {gold(2, 47), free(1, 100), 47.5, 5, 1},
		"guarantees that don't fit":  {gold(5, 38), free(2, 100), 19, 2.5, 0.5},
		"a reserve that nobody uses": {gold(4, 50), free(0, 100), 25, 100, 0.5},
		"a reserve that is taken":    {gold(4, 47), Class{Taken: 6, Weight: 1, Ceiling: 100}, 23.5, 0, 0.5},
	} {
		classes := []Class{c.gold, c.free}
		kept := Divide(100, classes)
		off := math.Abs(classes[0].Rate-c.goldRate) + math.Abs(classes[1].Rate-c.freeRate) + math.Abs(kept-c.kept)
		if !(off < 1e-9) {
			t.Errorf("%s: got %v and %v, keeping %v; want %v, %v and %v", name, classes[0].Rate, classes[1].Rate, kept, c.goldRate, c.freeRate, c.kept)
		}
	}
}

func TestDivideMatchesOracle(t *testing.T) {
	const total = 1000
	rapid.Check(t, func(t *rapid.T) {
		classes := make([]Class, rapid.IntRange(1, 5).Draw(t, "classes"))
		var flows []htbtest.Flow
		var of []*Class
		for i := range classes {
			c := &classes[i]
			c.Ceiling = float64(rapid.IntRange(1, total).Draw(t, "ceiling"))
			c.Guarantee = c.Ceiling * rapid.SampledFrom([]float64{0, 0, 0.1, 0.5, 1}).Draw(t, "guarantee")
			c.Weight = float64(rapid.IntRange(1, 100).Draw(t, "weight"))
			for range rapid.IntRange(0, 4).Draw(t, "flows") {
				c.Flows++
				flows = append(flows, htbtest.Flow{Guarantee: c.Guarantee, Weight: c.Weight, Ceiling: c.Ceiling})
				of = append(of, c)
			}
		}
		Divide(total, classes)
		for i, want := range htbtest.Shares(total, flows) {
			if !(math.Abs(of[i].Rate-want) < 1) {
				t.Fatalf("%+v should get %v", *of[i], want)
			}
		}
	})
}
