package outlook

import (
	"fmt"
	"time"

	"weir/internal/monitor/analytics/forecast"
)

// Route is the demand that a route can expect: requests, whether admitted or refused.
type Route struct {
	Route   string `json:"route" doc:"The route's name."`
	Summary string `json:"summary" doc:"A one-sentence summary of the forecast."`
	Learned int    `json:"hours_learned" doc:"The number of hours of traffic that the forecast is based on."`
	Day     *Range `json:"next_24_hours" doc:"The requests expected in the next 24 hours, including rejected ones. Null until the first full hour of traffic."`
	Hours   []Hour `json:"hours" doc:"The requests expected in each of the next 24 hours, starting with the current hour."`
}

// Hour is the demand of one hour.
type Hour struct {
	Start time.Time `json:"start" doc:"The start of the hour."`
	Range
}

// ForRoute returns a route's next 24 hours, beginning with the current one.
func ForRoute(name string, f forecast.Forecaster, now time.Time) Route {
	r := Route{Route: name, Learned: f.Hours(), Hours: []Hour{}, Summary: name + " will have a forecast after its first full hour of traffic"}
	if r.Learned == 0 {
		return r
	}
	previous := now.Unix()/3600 - 1
	f.Add(previous, f.Usual(previous)) // bridges a pause; the forecaster ignores an hour that it has
	var peak Hour
	for h := 1; h <= forecast.Horizon; h++ {
		hour := Hour{time.Unix((f.Hour()+int64(h))*3600, 0).UTC(), newRange(f.Next(h))}
		if r.Hours = append(r.Hours, hour); h == 1 || hour.Expected > peak.Expected {
			peak = hour
		}
	}
	total := f.Totals(forecast.Horizon)[forecast.Horizon]
	low, high := total.Range()
	r.Day = new(newRange(total.Median, low, high))
	r.Summary = fmt.Sprintf("%s is expected to receive %.0f requests in the next 24 hours (%.0f to %.0f)", name, r.Day.Expected, r.Day.Low, r.Day.High)
	if r.Learned < forecast.Horizon {
		r.Summary += fmt.Sprintf("; rough estimate based on %d h of data", r.Learned)
	} else {
		r.Summary += fmt.Sprintf("; the busiest hour begins at %s UTC, with %.0f requests", peak.Start.Format("15:04"), peak.Expected)
	}
	return r
}
