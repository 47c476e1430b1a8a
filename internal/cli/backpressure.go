package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/gateway/pace"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/internal/admin/api"
)

// overloadReport is what weir backpressure finds out.
type overloadReport struct {
	Load      load.View                     `json:"load"`
	Pools     []poolLoad                    `json:"pools"`
	Adaptive  map[string]*policy.Adaptation `json:"adaptive_limits"` // by policy
	Bandwidth []pace.View                   `json:"bandwidth"`
}

// poolLoad is a pool's permits, queue and demand.
type poolLoad struct {
	pool.QueueView
	Demand         float64  `json:"demand"`
	DemandForecast *float64 `json:"demand_forecast,omitempty"`

	Shedding map[string]float64 `json:"shedding,omitempty"` // the fleet's requests per second, by priority
}

func backpressureCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "backpressure", Aliases: []string{"overload"}, Args: args(cobra.NoArgs),
		Short: "Show the load, the pools' queues, adaptive rate limits and bandwidth",
		Long: `Show the load by signal, each pool's permits, queue, shedding, demand and forecast, the adaptive rate limits, and the bandwidth.
Shedding, shared permits and their queues are the fleet's. The other numbers are this gateway's.
weir config --admin shows the settings. To change them, edit the file, or use the console or PATCH /api/v1/backpressure.`,
		Example: "  weir backpressure\n  weir backpressure --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := fetchOverload(cmd, &gw)
			if err != nil {
				return err
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), r)
			}
			return r.print(cmd.OutOrStdout())
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	return c
}

func fetchOverload(cmd *cobra.Command, gw *apiFlags) (*overloadReport, error) {
	section, err := call(cmd.Context(), gw, api.GetBackpressure, api.None{})
	if err != nil {
		return nil, err
	}
	pools, err := call(cmd.Context(), gw, api.ListPools, api.PoolsQuery{})
	if err != nil {
		return nil, err
	}
	policies, err := call(cmd.Context(), gw, api.Policies.List, api.ItemsQuery{})
	if err != nil {
		return nil, err
	}
	r := &overloadReport{Load: section.Load, Pools: []poolLoad{}, Adaptive: map[string]*policy.Adaptation{}}
	r.Bandwidth = append([]pace.View{}, section.Shaping...)
	for _, p := range pools {
		one := poolLoad{QueueView: p.Queue, Demand: p.Demand, DemandForecast: p.DemandForecast, Shedding: p.Shedding}
		r.Pools = append(r.Pools, one)
	}
	for _, p := range policies {
		if p.Adaptive != nil {
			r.Adaptive[p.Name] = p.Adaptive
		}
	}
	return r, nil
}

func (r *overloadReport) print(out io.Writer) error {
	var pools, protection, adaptive [][]any
	for i, p := range r.Pools {
		pools = append(pools, r.Pools[i].row())
		if p.Overload != nil {
			protection = append(protection, []any{p.Pool, p.Overload.Text})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Adaptive)) {
		adaptive = append(adaptive, []any{name, r.Adaptive[name]})
	}
	w := newTable(out)
	w.block(signalRows(&r.Load), "SIGNAL", "VALUE", "LOAD")
	if r.Load.Level >= 1 && r.Load.Pool != "" {
		w.linef("the load is %s, because of the signal %s of pool %s", percentage(r.Load.Level), r.Load.Worst, r.Load.Pool)
	} else if r.Load.Level >= 1 {
		w.linef("the load is %s, because of the signal %s", percentage(r.Load.Level), r.Load.Worst)
	}
	if len(r.Load.Degraded) > 0 {
		w.linef("turned off under load: %s", strings.Join(r.Load.Degraded, ", "))
	}
	w.block(pools, "POOL", "SCOPE", "PERMITS", "IN USE", "WAITING", "SHEDDING", "DEMAND", "FORECAST")
	if r.Load.Peers > 0 && len(pools) > 0 {
		w.linef("shedding and permits with scope cluster are the fleet's; the other numbers are this gateway's")
	}
	w.block(protection, "POOL", "OVERLOAD PROTECTION")
	w.block(adaptive, "POLICY", "ADAPTIVE RATE LIMIT")
	w.block(bandwidthRows(r.Bandwidth), "SHAPING RULE", "DIRECTION", "OVERRIDE", "RATE", "FLOWS", "LIMIT FOR EACH")
	if w.blocks == 0 {
		w.linef("This gateway has no pools, and no feature that depends on its load.")
	}
	return w.flush()
}

// signalRows returns the signals that have a reading.
func signalRows(l *load.View) (rows [][]any) {
	for _, name := range slices.Sorted(maps.Keys(l.Signals)) {
		s := l.Signals[name]
		switch {
		case s.Error != "":
			rows = append(rows, []any{name, "-", s.Error})
		case s.Off:
			rows = append(rows, []any{name, signalValue(name, s), "off"})
		case s.Known:
			rows = append(rows, []any{name, signalValue(name, s), percentage(s.Load)})
		}
	}
	return rows
}

func signalValue(signal string, s load.SignalView) string {
	value := s.Value
	switch {
	case signal == "queue_delay":
		return cmp.Or(strings.TrimPrefix(waitCell(1000*value), "-"), "0")
	case signal == "inflight" && !s.Share:
		return decimal(value)
	case signal == "network":
		return byteRate(int64(value))
	}
	return percentage(value)
}

func (p *poolLoad) row() []any {
	limit := p.Limit
	inUse := p.InFlight
	waiting := p.Waiting
	if f := p.Fleet; f != nil {
		limit = f.Limit
		inUse = f.InFlight
		waiting = f.Waiting
	}
	var shedding []string
	for _, priority := range []string{"critical", "high", "normal", "low"} {
		if rate := p.Shedding[priority]; rate > 0 {
			shedding = append(shedding, decimal(rate)+"/s "+priority)
		}
	}
	forecast := "-"
	if p.DemandForecast != nil {
		forecast = decimal(*p.DemandForecast)
	}
	return []any{p.Pool, p.Scope, limit, inUse, waiting, cmp.Or(strings.Join(shedding, ", "), "-"), decimal(p.Demand), forecast}
}

func bandwidthRows(rules []pace.View) (rows [][]any) {
	for _, v := range rules {
		if v.Overrides == nil {
			rows = append(rows, []any{v.Rule, v.Direction, "-", byteRate(v.Rate), v.Flows, "-"})
			continue
		}
		for _, c := range *v.Overrides {
			rows = append(rows, []any{v.Rule, v.Direction, c.Name, byteRate(c.Rate), c.BusyFlows, byteRate(c.FlowRate)})
		}
	}
	return rows
}

func byteRate(perSecond int64) string {
	if perSecond >= 1<<20 {
		return decimal(float64(perSecond)/(1<<20)) + " MiB/s"
	}
	return fmt.Sprint(decimal(float64(perSecond)/(1<<10)), " KiB/s")
}
