package insights

import (
	"context"
	"encoding/json"
	"math"
	"time"

	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/monitor/analytics/outlook"
)

// demandTopic asks another gateway for the peaks that it expects. The body is the first hour's time.
const demandTopic = "forecast.demand"

const hoursAhead = 24

// expectedPeaks is a gateway's demand in each hour, by pool. An hour without a history is nil.
type expectedPeaks map[string][hoursAhead]*float64

func (in *Insights) demandClock() (now time.Time, enabled bool) {
	s := in.settings()
	return in.engine.Now().In(s.Zone), s.Enabled
}

func (in *Insights) expectedPeaks(from time.Time) expectedPeaks {
	all := expectedPeaks{}
	pools := in.from.Config.Conf().Pools
	from = from.In(in.settings().Zone)
	for i := range pools {
		var hours [hoursAhead]*float64
		for h := range hours {
			if peak, ok := in.from.Gateway.Peaks.PeakAt(pools[i].Name, from.Add(time.Duration(h)*time.Hour)); ok {
				hours[h] = &peak
				all[pools[i].Name] = hours
			}
		}
	}
	return all
}

func (in *Insights) answerDemand(_ context.Context, body []byte) ([]byte, error) {
	var from time.Time
	if err := from.UnmarshalText(body); err != nil {
		return nil, err
	}
	return json.Marshal(in.expectedPeaks(from))
}

// poolForecasts sums the gateways' forecasts for each pool.
func (in *Insights) poolForecasts(ctx context.Context) (all []outlook.Pool) {
	now, _ := in.demandClock()
	from := time.Date(now.Year(), now.Month(), now.Day(), now.Hour(), 0, 0, 0, now.Location())
	gateways := []expectedPeaks{in.expectedPeaks(from)}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for _, reply := range in.from.Fleet.AskAll(ctx, demandTopic, []byte(from.Format(time.RFC3339))) {
		var peaks expectedPeaks
		if reply.Err != nil || json.Unmarshal(reply.Body, &peaks) != nil {
			peaks = nil // It counts as a gateway without a history.
		}
		gateways = append(gateways, peaks)
	}
	conf := in.from.Config.Conf()
	for i := range conf.Pools {
		all = append(all, sumPeaks(conf.Pools[i].Name, permitsPerServer(conf, &conf.Pools[i], len(gateways)), from, gateways))
	}
	return all
}

// permitsPerServer returns how many requests the gateways together send to one server at a time, or 0 if the file doesn't say.
func permitsPerServer(conf *config.Config, p *config.Pool, gateways int) int {
	switch {
	case !resolved.PoolOf(conf, p).HasOwnLimit:
		return 0
	case conf.SharesPermits(p):
		return p.Connections.Max
	}
	return p.Connections.Max * gateways
}

func sumPeaks(pool string, perServer int, from time.Time, gateways []expectedPeaks) outlook.Pool {
	sum := outlook.Pool{Pool: pool, PermitsPerServer: perServer, Gateways: len(gateways), Hours: []outlook.PoolHour{}}
	for h := range hoursAhead {
		hour := outlook.PoolHour{Start: from.Add(time.Duration(h) * time.Hour).UTC()}
		for _, peaks := range gateways {
			if peak := peaks[pool][h]; peak != nil {
				hour.Demand += *peak
				hour.Gateways++
			}
		}
		hour.Demand = math.Round(100*hour.Demand) / 100
		if perServer > 0 {
			hour.Servers = max(1, int(math.Ceil(hour.Demand/float64(perServer))))
		}
		if hour.Gateways > 0 {
			sum.Hours = append(sum.Hours, hour)
		}
	}
	return sum
}
