package pace

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/shaping"
	"weir/shaping/bandwidth"
)

// class is the flows of one override, or those that match none.
type class struct {
	classID
	name string        // in metrics
	when *expr.Program // nil for the rule's own flows
	text string        // the condition, without secrets
}

// classID recognizes an override after a reload. It is zero for the rule's own flows.
type classID struct {
	condition uint64 // hash of the condition
	ownName   string // name in the file, or ""
}

func compileClasses(c *config.Shaping, rules *request.Rules) ([]class, error) {
	classes := []class{{name: "default"}}
	for i, o := range c.Overrides {
		position := fmt.Sprintf("overrides[%d]", i)
		when, err := rules.Env.Compile(o.When, expr.Bool)
		if err != nil {
			return nil, fmt.Errorf("%s.when: %w", position, err)
		}
		rules.GuardWhereRead(when.Reads())
		classes = append(classes, class{
			classID: classID{condition: numberOf("override", o.When), ownName: o.Name},
			name:    cmp.Or(o.Name, position),
			when:    when,
			text:    rules.Secrets.Expression(o.When),
		})
	}
	return classes, nil
}

// classOf returns the index of the first override that a request matches, or 0.
func (r *Rule) classOf(req *request.Request) int {
	for i := 1; i < len(r.classes); i++ {
		matches, err := r.classes[i].when.Bool(req)
		if err != nil {
			r.countError()
		}
		if matches {
			return i
		}
	}
	return 0
}

// Reads returns the dimensions that the rule depends on. It may include -1.
func (r *Rule) Reads() []int {
	dimensions := []int{r.By}
	for _, c := range r.classes[1:] {
		dimensions = append(dimensions, c.when.Uses()...)
	}
	return dimensions
}

// pacersConfig describes one direction, with a tier for each class. An unlimited one has no flows.
func pacersConfig(c *config.Shaping, direction int) (conf shaping.PacersConfig) {
	total := [...]config.Size{download: c.TotalDownload, upload: c.TotalUpload}[direction]
	for _, o := range append([]config.ShapingOverride{{}}, c.Overrides...) {
		rate := *[...]*config.Size{download: cmp.Or(o.Download, &c.Download), upload: cmp.Or(o.Upload, &c.Upload)}[direction]
		t := shaping.Tier{Rate: int64(rate), Burst: int64(c.BurstOf(cmp.Or(rate, total)))}
		if total > 0 {
			t.Guarantee = int64(*cmp.Or(o.Guarantee, &c.Guarantee))
			t.Weight = int64(*cmp.Or(o.Weight, new(1)))
		}
		if rate == 0 && total == 0 {
			t = unlimited
		} else {
			conf.Flows = maxFlows
		}
		conf.Tiers = append(conf.Tiers, t)
	}
	conf.Total = int64(total)
	return conf
}

// unlimited is the tier of a class without a rate. Only the bodies that have had a rate before a reload use it.
var unlimited = shaping.Tier{Rate: shaping.MaxPace, Burst: shaping.MaxPace / 10}

func (d *direction) isUnlimited(class int) bool { return d.conf.Tiers[class] == unlimited }

// lane is the state of a class in one direction.
type lane struct {
	classID
	name   string
	shared *bandwidth.Rule // nil unless the gateways share the rule
	meter  *meter
}

func (p *pacers) lane(class int) lane { return (*p.lanes.Load())[class] }

// findIn returns the index of the lane with the same condition, or else the same name. Without one, that is the rule's own.
func (id classID) findIn(lanes []lane) int {
	if i := slices.IndexFunc(lanes, func(l lane) bool { return l.condition == id.condition }); i >= 0 {
		return i
	}
	return max(0, slices.IndexFunc(lanes, func(l lane) bool { return l.ownName == id.ownName }))
}

// setLanes tells the running bodies of a change. shared has the classes by their fleetIDs, and is nil for a local rule.
func (p *pacers) setLanes(classes []class, fleetIDs []uint64, shared map[uint64]*bandwidth.Rule) {
	meters := map[string]*meter{}
	for _, l := range *cmp.Or(p.lanes.Load(), new([]lane)) {
		meters[l.name] = l.meter
	}
	lanes := make([]lane, len(classes))
	for i, c := range classes {
		lanes[i] = lane{classID: c.classID, name: c.name}
		if shared != nil {
			lanes[i].shared = shared[fleetIDs[i]]
		}
		lanes[i].meter = cmp.Or(meters[c.name], new(meter))
	}
	p.lanes.Store(&lanes)
}

// meter counts the bytes of a class. It is safe for concurrent use.
type meter struct {
	total  atomic.Uint64
	last   atomic.Int64 // bytes in the last whole second
	second atomic.Int64 // number of the current second

	mu     sync.Mutex // held to begin a second
	before uint64     // total when the current second began
}

// add counts n bytes, and returns the total and the bytes of the last whole second. It takes a lock only once a second.
func (m *meter) add(n int, now mono.Time) (total uint64, rate int64) {
	if second := int64(now) / int64(time.Second); second > m.second.Load() {
		m.begin(second)
	}
	return m.total.Add(uint64(n)), m.last.Load()
}

func (m *meter) begin(second int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	passed, total := second-m.second.Load(), m.total.Load()
	switch {
	case passed <= 0:
		return
	case passed == 1:
		m.last.Store(int64(total - m.before))
	default:
		m.last.Store(0)
	}
	m.before = total
	m.second.Store(second)
}
