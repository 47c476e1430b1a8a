package outlook

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"weir/gateway/policy/quota"
	"weir/internal/base/need"
	"weir/internal/monitor/analytics/forecast"
	"weir/limiter"
)

var (
	november = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
	december = november.AddDate(0, 1, 0)
	update   = flag.Bool("update", false, "write the stored sample")
)

// customer spends a monthly quota at a lone gateway.
type customer struct {
	*Outlook
	now     time.Time
	reading quota.Reading
}

func newCustomer(since time.Time, limit int64) *customer {
	c := &customer{now: since, reading: quota.Reading{Policy: "monthly", Key: "acme", Limit: limit, Noticed: since}}
	c.Outlook = New(Sources{Node: "a", Now: func() time.Time { return c.now },
		Read: func(context.Context, []quota.Reading) []quota.Reading { return []quota.Reading{c.reading} }})
	c.spend(0, 0)
	return c
}

func (c *customer) spend(d time.Duration, units float64) {
	r := &c.reading
	if c.now = c.now.Add(d); !c.now.Before(r.End) {
		r.Start, r.End = limiter.Calendar{Period: "month"}.Around(c.now)
		r.Own = 0
	}
	r.Own = min(r.Limit, r.Own+int64(units))
}

// live spends until end, with a reading every ten minutes.
func (c *customer) live(end time.Time, hourly func(time.Time) float64) {
	for c.NoteNames(); c.now.Before(end); {
		c.spend(maxGap, hourly(c.now)/6)
		c.Tracks[c.reading.Bucket].observe(map[string]quota.Reading{"a": c.reading}, c.now)
	}
}

func (c *customer) ask() Quota {
	return c.Report(context.Background(), Query{Key: "acme", Limit: 1}).Quotas[0]
}

func officeHours(t time.Time) float64 {
	if t.Hour() < 9 || t.Hour() >= 17 || t.Weekday() == time.Saturday || t.Weekday() == time.Sunday {
		return 0
	}
	return 600
}

func TestPatternAndItsStoredForm(t *testing.T) {
	const sample = "testdata/history-v1"
	c := newCustomer(november, 1e6)
	c.live(december.AddDate(0, 0, 9), officeHours)
	if data, _ := c.MarshalBinary(); *update {
		_ = os.WriteFile(sample, data, 0o644)
	}
	c.reading.Limit = (17*8 + 5) * 600 // lasts until 14:00 on the 18th working day, the 24th
	restarted := newCustomer(c.now, 0)
	restarted.reading = c.reading
	data, _ := os.ReadFile(sample)
	if err := restarted.UnmarshalBinary(data); err != nil || restarted.UnmarshalBinary(data[:100]) == nil {
		t.Fatal(err)
	}
	for _, q := range []Quota{c.ask(), restarted.ask()} {
		t.Log(q.Summary)
		if q.Basis != "pattern" || q.RunsOut == nil || q.RunsOut.Day() != 24 || q.Early.Day() < 18 {
			t.Errorf("%+v", q)
		}
	}
}

// The range must hold the month's real demand, whatever the customer's habits and however long it has been watched.
func TestRangesHold(t *testing.T) {
	need.Long(t)
	source := rand.NewPCG(1, 2)
	r := rand.New(source)
	sometimes := func(share, amount float64) float64 { return amount * math.Floor(r.Float64()+share) }
	for name, hourly := range map[string]func(time.Time) float64{
		"steady":  func(time.Time) float64 { return 600 * r.ExpFloat64() },
		"office":  func(t time.Time) float64 { return officeHours(t) * r.ExpFloat64() },
		"batches": func(time.Time) float64 { return sometimes(0.01, 60000) },
		"trickle": func(time.Time) float64 { return sometimes(0.03, 6) },
		"launch":  func(t time.Time) float64 { return 600 * r.ExpFloat64() * min(max(t.Sub(december).Hours()-72, 1), 5) },
		"growing": func(t time.Time) float64 { return 600 * r.ExpFloat64() * math.Exp(t.Sub(november).Hours()/24/100) },
	} {
		source.Seed(1, 2)
		for _, days := range []int{2, 5, 12, 35} {
			held, ratio, width := 0, 0.0, 0.0
			for i := range 14 {
				asked := december.Add(time.Duration(8*24+13*i) * time.Hour)
				c := newCustomer(asked.AddDate(0, 0, -days), 1e9)
				c.spend(0, 1)
				c.live(asked, hourly)
				q := c.ask()
				real := float64(q.Used)
				for at := asked; at.Before(q.Resets); at = at.Add(maxGap) {
					real += hourly(at) / 6
				}
				if q.Demand.Low <= real && real <= q.Demand.High {
					held++
				}
				ratio += q.Demand.Expected / real / 14
				width += q.Demand.High / real / 14
			}
			t.Logf("%s after %d days: %d of 14 in range; expected %.2f and high %.2f of the real demand", name, days, held, ratio, width)
			if held < 10 || ratio < 0.7 || ratio > 1.4 || width > 4 {
				t.Fail()
			}
		}
	}
}

func TestFirstMinutesAndTheAlert(t *testing.T) {
	c := newCustomer(december.AddDate(0, 0, 9), 10000)
	for _, step := range []struct {
		after  time.Duration
		units  float64
		want   string
		atRisk int
	}{
		{5 * time.Minute, 50, "acme will probably run out on 10 December around 16:00, with a 10% chance by 05:42 (rough estimate based on 5 min of data)", 0},
		{48 * time.Hour, 0, "acme should last until the reset on 1 January (at its recent pace)", 0},
		{48 * time.Hour, 2000, "acme will probably run out on 23 December around 00:00, with a 10% chance by the 19th (at its recent pace)", 1},
		{time.Hour, 9000, "acme has run out; the quota resets on 1 January", 1},
	} {
		c.spend(step.after, step.units)
		if q := c.ask(); q.Summary != step.want || len(c.AtRisk()) != step.atRisk {
			t.Errorf("%s; %d at risk", q.Summary, len(c.AtRisk()))
		}
	}
	c.spend(20*24*time.Hour, 0)
	if c.Update(t.Context()); len(c.AtRisk()) > 0 {
		t.Error("the alert outlives the period")
	}
}

func TestFullestOfEachPolicyStay(t *testing.T) {
	c := newCustomer(december, 10000)
	c.spend(time.Minute, 1)
	readings := []quota.Reading{c.reading}
	for i := range int64(3000) {
		r := c.reading
		r.Policy, r.Key, r.Hash.Lo, r.Total = "by-address", fmt.Sprint(i), uint64(i+1), i+10
		readings = append(readings, r)
	}
	c.follow(readings, c.now)
	got := c.observe(map[string][]quota.Reading{"a": readings}, c.now, Query{})
	if len(got) != quota.MaxFollowed || got[0].Key != "2999" || got[len(got)-1].Key != "acme" {
		t.Errorf("%d forecasts, from %s to %s", len(got), got[0].Key, got[len(got)-1].Key)
	}
}

func TestRouteAfterAPause(t *testing.T) {
	var f forecast.Forecaster
	if r := ForRoute("api", f, december); r.Day != nil {
		t.Errorf("%+v", r)
	}
	for at := november; at.Before(december); at = at.Add(time.Hour) {
		f.Add(at.Unix()/3600, officeHours(at))
	}
	r := ForRoute("api", f, december.Add(330*time.Minute))
	t.Log(r.Summary)
	if r.Hours[0].Start.Hour() != 5 || r.Hours[3].Expected != 0 || r.Hours[4].Expected != 600 || math.Abs(r.Day.Expected-4800) > 500 {
		t.Errorf("%+v", r)
	}
}

func TestAnUpgradeEndsTheRisk(t *testing.T) {
	c := newCustomer(december.AddDate(0, 0, 9), 5)
	c.spend(5*time.Second, 5)
	if q := c.ask(); len(c.AtRisk()) != 1 {
		t.Fatalf("not at risk: %s", q.Summary)
	}
	c.reading.Limit = 100000
	c.spend(5*time.Second, 0)
	c.ask()
	c.spend(5*time.Second, 15)
	if q := c.ask(); len(c.AtRisk()) != 0 {
		t.Errorf("still at risk: %s", q.Summary)
	}
}
