package permits

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"weir/internal/mono"
	"weir/internal/work"
	"weir/predict"
	"weir/shaping"
)

const (
	maxCrowding = 32          // flows that a summary lists for each priority
	calmSummary = time.Second // between summaries while nothing waits or is shed
)

// reporter is the part of a ledger that measures the load, decides what is shed, and tells the members.
type reporter struct {
	backlog  shaping.Backlog
	reading  float64 // of backlog
	meter    *shaping.Meter
	shedder  *shaping.Shedder // nil: nothing is shed
	forecast predict.Gate
	need     predict.Need // measured since the last summary

	last     []byte
	lastAt   mono.Time
	outdated bool // the members have changed since the last summary
}

// configureShedding keeps the shed share across changes. Without a signal or a rate, nothing is shed.
func (g *ledger) configureShedding() {
	s := &g.settings
	if s.Shed.Rate == 0 || s.Shed.Validate() != nil || s.Signals.Validate() != nil {
		g.shedder = nil
		return
	}
	g.meter, _ = shaping.NewMeter(s.Signals)
	if g.shedder == nil {
		g.shedder, _ = shaping.NewShedder(s.Shed)
	}
	_ = g.shedder.Reshape(s.Shed)
}

// countShed tells the shedder what a member has shed between two reports, from which it infers the mix of priorities.
func (g *ledger) countShed(before, after *Load) {
	if before == nil || g.shedder == nil {
		return
	}
	for b := range shaping.Band(shaping.Bands) {
		g.shedder.Count(b, after.Shed[b]-min(after.Shed[b], before.Shed[b]))
	}
}

func (g *ledger) predict(memory *predict.Memory, now mono.Time) {
	before := g.forecast.View()
	g.forecast.Step(memory, forecastKey(g.name), g.queue.Gate, now)
	if need := g.forecast.Measured(); need != (predict.Need{}) {
		g.need = need
	}
	if g.forecast.View() != before {
		g.touch(now)
	}
}

// summarize sends the members the fleet's state. While the pool is contended it does so at each tick, which also tests the links.
func (g *ledger) summarize(now mono.Time) {
	stats := g.queue.Gate.Stats()
	stats.Delay = g.queue.Gate.Delay(now)
	g.shed(&stats, now)
	shedding := g.shedder != nil && g.shedder.Share() > 0
	needed := g.contended || shedding || g.outdated
	if !needed && now.Sub(g.lastAt) < calmSummary {
		return
	}
	text, _ := json.Marshal(g.summary(&stats, now))
	if !needed && bytes.Equal(text, g.last) {
		return
	}
	g.outdated = false
	g.last = text
	g.lastAt = now
	g.need = predict.Need{}
	g.activeUntil = now.Add(activeFor)
	for _, h := range g.holders {
		h.next.summary = text
		h.tell(shaping.Soon)
	}
}

// shed adjusts the odds as a single gateway does, from the fleet's queue.
func (g *ledger) shed(stats *shaping.GateStats, now mono.Time) {
	var r shaping.Readings
	r[shaping.QueueDelay] = g.backlog.Tick(now, shaping.QueueState{Standing: stats.Delay, Waiting: stats.Waiting, Waited: stats.Waited})
	g.reading = r[shaping.QueueDelay].Value
	if g.shedder == nil {
		return
	}
	r[shaping.InFlight].Value = Occupancy(g.running+stats.Waiting, stats.Limit, g.settings.MaxLength)
	g.meter.SetEndpoints(g.utilization())
	load := g.meter.Tick(now, &r)
	g.shedder.Tick(now, &load)
}

// Occupancy returns how full a pool's permits and queue are. A pool without a queue has none, as it refuses the excess by itself.
func Occupancy(requests, limit, maxLength int) float64 {
	if limit == 0 || maxLength == 0 {
		return 0
	}
	return float64(requests) / float64(limit+maxLength)
}

func (g *ledger) summary(stats *shaping.GateStats, now mono.Time) *Summary {
	c := g.coordinator
	s := &Summary{
		Coordinator: c.node.name,
		Learning:    c.learning,
		Limit:       stats.Limit,
		Free:        max(0, g.free()),
		Running:     g.running,
		Waiting:     stats.Waiting,
		Depth:       stats.Depth,
		MaxLength:   g.settings.MaxLength,
		Delay:       stats.Delay,
		Backlog:     g.reading,
		Pace:        g.queue.Pace(),
		Forecast:    g.forecast.View(),
		Need:        g.need,
		Absent:      c.absent,
	}
	if g.inherited > 0 || !c.learning { // the initial limit must not pass for a learned one
		s.Learned = g.queue.Learned(now)
	}
	if g.shedder != nil {
		s.Shedding = g.shedder.Stats()
	}
	s.Crowding, s.ManyCrowding = g.queue.Crowding(maxCrowding)
	for _, h := range g.holders {
		if h.session.link == nil {
			continue
		}
		s.Gateways++
		if h.load != nil {
			s.Work = s.Work.Add(h.load.Work)
		}
		if h.settings != g.settings {
			s.Differing = append(s.Differing, h.session.name)
		}
		for _, t := range h.calls[min(len(h.calls), h.idle()):] {
			s.Waiting++
			s.Depth[t.class.Band]++
		}
	}
	for _, member := range c.sessions {
		switch {
		case member.link == nil:
		case slices.Contains(member.local, g.name):
			s.Local = append(s.Local, member.name)
		case g.isRenamedAt(member):
			s.Renamed = append(s.Renamed, member.name)
		}
	}
	s.Work = s.Work.Heaviest(work.Listed)
	slices.Sort(s.Differing)
	slices.Sort(s.Local)
	slices.Sort(s.Renamed)
	return s
}

// isRenamedAt reports whether a member lacks the pool, and shares its servers under another name.
func (g *ledger) isRenamedAt(member *session) bool {
	if g.settings.Servers == "" || slices.ContainsFunc(g.holders, func(h *holder) bool { return h.session == member }) {
		return false
	}
	for _, h := range member.holders {
		if h.settings.Servers == g.settings.Servers {
			return true
		}
	}
	return false
}

// utilization returns the mean of the utilizations that the members know.
func (g *ledger) utilization() shaping.Reading {
	var sum, known float64
	for _, h := range g.holders {
		if h.session.link != nil && h.load != nil && h.load.Endpoints != nil {
			sum += *h.load.Endpoints
			known++
		}
	}
	if known == 0 {
		return shaping.Unread(errNoReports)
	}
	return shaping.Reading{Value: sum / known}
}

var errNoReports = errors.New("no member knows the load of the endpoints")
