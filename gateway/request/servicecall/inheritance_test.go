package servicecall

import "testing"

func TestInheritanceReportsOnlyUnusualOrphans(t *testing.T) {
	day := Counts{Inherited: 1000, Missing: 30}
	for name, c := range map[string]struct {
		periods []Counts
		want    Orphans
	}{
		"nothing is passed on":      {[]Counts{{Missing: 150}}, Orphans{150, 150, Missing}},
		"clocks differ":             {[]Counts{{Inherited: 10, Missing: 5, Expired: 85}}, Orphans{90, 100, Expired}},
		"a deployment loses it":     {[]Counts{day, {Inherited: 500, Missing: 530}, {Missing: 1030}}, Orphans{1030, 1030, Missing}},
		"it is fixed":               {periods: []Counts{{Missing: 150}, day}},
		"only health checks":        {periods: []Counts{{Missing: 19}}},
		"half of the calls inherit": {periods: []Counts{{Inherited: 100, Missing: 100}}},
		"only jobs are left":        {periods: []Counts{day, {Missing: 30}, {Missing: 35}}},
	} {
		var in Inheritance
		var totals Counts
		for _, period := range c.periods {
			for source, n := range period {
				totals[source] += n
			}
			in.Step(totals)
		}
		var got Orphans
		if o := in.Orphans(); o != nil {
			got = *o
		}
		if got != c.want {
			t.Errorf("%s: the orphans are %+v, want %+v", name, got, c.want)
		}
	}
}
