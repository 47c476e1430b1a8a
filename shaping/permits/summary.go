package permits

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
	"weir/shaping/overload"
	"weir/shaping/predict"
	"weir/shaping/work"
)

const (
	maxCrowding = 32          // flows that a summary lists for each priority
	calmSummary = time.Second // between summaries while nothing waits or is shed
)

// reporter is the part of a ledger that measures the load, decides what is shed, and tells the members.
type reporter struct {
	backlog   shaping.Backlog
	reading   float64           // of backlog
	tolerance shaping.Tolerance // of backlog
	meter     *shaping.Meter
	shedder   *shaping.Shedder // nil: nothing is shed
	forecast  predict.Gate
	need      predict.Need // measured since the last summary

	last       []byte
	lastAt     mono.Time
	lastStatus overload.Status
	outdated   bool // the members have changed since the last summary
}

// configureShedding keeps the shed share across changes. Without a signal or a rate, nothing is shed.
func (led *ledger) configureShedding() {
	s := &led.settings
	if s.Shed.Rate == 0 || s.Shed.Validate() != nil || s.Signals.Validate() != nil {
		led.shedder = nil
		return
	}
	led.meter, _ = shaping.NewMeter(s.Signals)
	if led.shedder == nil {
		led.shedder, _ = shaping.NewShedder(s.Shed)
	}
	_ = led.shedder.Reshape(s.Shed)
}

// countShed tells the shedder what a member was offered and has shed between two reports, from which it infers the mix of priorities.
func (led *ledger) countShed(before, after *Load) {
	if before == nil || led.shedder == nil {
		return
	}
	for b := range shaping.Band(shaping.Bands) {
		offered := after.Offered[b] - min(after.Offered[b], before.Offered[b])
		led.shedder.Count(b, offered, after.Shed[b]-min(after.Shed[b], before.Shed[b]))
	}
}

func (led *ledger) predict(memory *predict.Memory, now mono.Time) {
	before := led.forecast.View()
	led.forecast.Step(memory, forecastKey(led.name), led.queue.Gate, now)
	if need := led.forecast.Measured(); need != (predict.Need{}) {
		led.need = need
	}
	if led.forecast.View() != before {
		led.touch(now)
	}
}

// summarize sends the members the fleet's state. While the pool is contended it does so at each tick, which also tests the links.
// A new status goes out at once, in the order that applies its limit.
func (led *ledger) summarize(tick bool, now mono.Time) {
	stats := led.queue.Gate.Stats()
	stats.Delay = led.queue.Gate.Delay(now)
	if tick {
		led.shed(&stats, now)
	}
	urgency := shaping.Soon
	if led.statusChanged() {
		urgency = shaping.Now
		led.outdated = true
	}
	needed := led.contended || led.sheds() || led.outdated
	if !needed && now.Sub(led.lastAt) < calmSummary {
		return
	}
	text, _ := json.Marshal(led.summary(&stats, now))
	if !needed && bytes.Equal(text, led.last) {
		return
	}
	led.outdated = false
	led.last = text
	led.lastAt = now
	led.lastStatus = led.status()
	led.need = predict.Need{}
	led.activeUntil = now.Add(activeFor)
	for _, h := range led.holders {
		h.next.summary = text
		h.tell(urgency)
	}
}

func (led *ledger) sheds() bool { return led.shedder != nil && led.shedder.Share() > 0 }

// shed adjusts the odds as a single gateway does, from the fleet's queue.
func (led *ledger) shed(stats *shaping.GateStats, now mono.Time) {
	var r shaping.Readings
	queue := shaping.QueueState{Waited: stats.Waited}
	if led.status().State != overload.Testing { // the queue that a test causes is no evidence of overload
		queue.Standing = stats.Delay
		queue.Waiting = stats.Waiting
		r[shaping.InFlight].Value = Occupancy(led.running+stats.Waiting, stats.Limit, led.settings.length())
	}
	r[shaping.QueueDelay] = led.backlog.Tick(now, queue)
	led.reading = r[shaping.QueueDelay].Value
	led.tolerance = led.backlog.Tolerance(led.queue.Gate, led.wait())
	if led.shedder == nil {
		return
	}
	led.meter.SetTolerance(led.tolerance)
	led.meter.SetEndpoints(led.utilization())
	load := led.meter.Tick(now, &r)
	load.Waiting = stats.Depth
	led.shedder.Tick(now, &load)
}

// Occupancy returns how full a pool's permits and queue are. A pool without a queue has none, as it refuses the excess by itself.
func Occupancy(requests, limit, maxLength int) float64 {
	if limit == 0 || maxLength == 0 {
		return 0
	}
	return float64(requests) / float64(limit+maxLength)
}

func (led *ledger) summary(stats *shaping.GateStats, now mono.Time) *Summary {
	c := led.coordinator
	s := &Summary{
		Coordinator: c.node.name,
		Learning:    c.learning,
		Limit:       stats.Limit,
		Free:        max(0, led.free()),
		Running:     led.running,
		Waiting:     stats.Waiting,
		Depth:       stats.Depth,
		MaxLength:   led.settings.length(),
		Delay:       stats.Delay,
		Backlog:     led.reading,
		Tolerance:   led.tolerance,
		Pace:        led.queue.Pace(),
		Hold:        led.queue.HoldTime(),
		LongWait:    led.wait() > led.settings.MaxWait,
		ShortWaitOf: led.shortWait().Client,
		NoCritical:  led.critical() == 0,
		Overload:    led.status(),
		Forecast:    led.forecast.View(),
		Need:        led.need,
		Absent:      c.absent,
	}
	if led.inherited > 0 || !c.learning { // the initial limit must not pass for a learned one
		s.Learned = led.queue.Learned(now)
	}
	if led.shedder != nil {
		s.Shedding = led.shedder.Stats()
	}
	s.Crowding, s.ManyCrowding = led.queue.Crowding(maxCrowding)
	for _, h := range led.holders {
		if h.session.link == nil {
			continue
		}
		s.Gateways++
		if h.load != nil {
			s.Work = s.Work.Add(h.load.Work)
		}
		if h.settings.written() != led.settings.written() {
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
		case slices.Contains(member.local, led.name):
			s.Local = append(s.Local, member.name)
		case led.isRenamedAt(member):
			s.Renamed = append(s.Renamed, member.name)
		}
	}
	if led.estimator != nil {
		s.Spare = led.spare(stats.HardLimit) / max(1, s.Gateways)
		s.ByGroup = true
	}
	s.Work = s.Work.Heaviest(work.Listed)
	slices.Sort(s.Differing)
	slices.Sort(s.Local)
	slices.Sort(s.Renamed)
	return s
}

// written returns s as a gateway of release d5005b3 would send it for the same file.
func (s Settings) written() Settings {
	s.Signals.AutoDelay = false
	s.Shed.InOrder = false
	s.TestLength = 0
	s.Length = 0
	s.LongWait = 0
	s.ByGroup = false
	s.Uncapped = false
	s.MinIsFloor = false
	return s
}

// isRenamedAt reports whether a member lacks the pool, and shares its servers under another name.
func (led *ledger) isRenamedAt(member *session) bool {
	if led.settings.Servers == "" || slices.ContainsFunc(led.holders, func(h *holder) bool { return h.session == member }) {
		return false
	}
	for _, h := range member.holders {
		if h.settings.Servers == led.settings.Servers {
			return true
		}
	}
	return false
}

// utilization returns the mean of the utilizations that the members know.
func (led *ledger) utilization() shaping.Reading {
	var sum, known float64
	for _, h := range led.holders {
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

var errNoReports = errors.New("no gateway has load reports from the endpoints")
