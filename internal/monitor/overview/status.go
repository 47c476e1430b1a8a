package overview

import (
	"regexp"
	"sync"
	"time"

	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/internal/base/printable"
	"weir/internal/fleet"
	"weir/internal/telemetry/finding"
)

// The levels of a problem.
const (
	Well    = iota
	Notable // worth a look
	Serious // somebody must act now
)

// maxPerKind is how many findings of one kind are listed.
const maxPerKind = 5

// Status is the response to GET /api/v1/status.
type Status struct {
	Node        string    `json:"node" doc:"The gateway that served the request."`
	Level       int       `json:"level" doc:"The overall severity: 0 (healthy), 1 (needs attention) or 2 (serious)."`
	Headline    string    `json:"headline" doc:"A one-line summary of the fleet's health."`
	Problems    []Problem `json:"problems" doc:"The current problems, most severe first."`
	Grouped     []Problem `json:"grouped,omitempty" doc:"The same problems for people, with each cause and its consequences as one entry. Omitted if that changes nothing."`
	Unreachable []string  `json:"unreachable" doc:"The gateways that did not respond and are not included in the results."`

	// Tenants are the fleet's heaviest values of queue.by, by pool. Gateways that are too old to report them are left out.
	Tenants map[string][]pool.TenantView `json:"tenants,omitempty" doc:"The fleet's busiest tenants, followed by the others that wait or are refused most, by pool. Excludes gateways whose version does not report tenants."`
}

// Problem is one thing that is wrong.
type Problem struct {
	Level int       `json:"level" doc:"The problem's severity: 1 (needs attention) or 2 (serious)."`
	Area  string    `json:"area" doc:"The affected area: pools, limits or fleet."`
	Href  string    `json:"href" doc:"The URL fragment of the console page that shows the problem."`
	Title [3]string `json:"title" doc:"The summary in three parts: the subject's name, the text after the name, and the text before it."`
	Text  string    `json:"text" doc:"A one-line summary of the problem."`
	Why   string    `json:"why" doc:"Details about the problem's cause or impact."`
	Since time.Time `json:"since,omitzero" doc:"When the problem began, if known."`

	Routine bool   `json:"routine,omitempty" doc:"Whether the problem needs no action. Routine problems don't affect the overall severity."`
	Warning string `json:"warning,omitempty" doc:"The gateway warning that this problem is based on, if any."`

	Kind     string `json:"kind" doc:"The kind of problem, such as pool_down. If the problem can raise an alert, this is the alert's kind."`
	Restates bool   `json:"restates,omitempty" doc:"Whether why repeats the summary, so that it can be shown alone."`
}

// Status says what is wrong.
func (b *Board) Status() Status {
	var health answers[Health]
	var routes map[string]*reports
	var servers answers[serverReport]
	var asking sync.WaitGroup
	asking.Go(func() { servers = b.servers.gather() })
	asking.Go(func() { health = b.health.gather() })
	asking.Go(func() { routes = b.allReports() })
	others := b.traffic.gather()
	asking.Wait()
	health.current[b.from.Node] = new(b.from.Health())
	f := facts{now: time.Now(), node: b.from.Node, pools: b.busyPools(), load: b.from.Load(), keys: b.withLocalKeys(others),
		policies: b.policyRates(others.current), members: b.from.Fleet.View(nil).Members, health: health.current, unreachable: others.unreachable}
	f.others = others.current
	f.reports = routes
	f.servers = newFleetServers(servers.current)
	f.lowered = b.lowered()
	f.shortfalls = b.shortfalls()
	f.departures = b.departures()
	return f.status()
}

// facts is everything that a Status is made from.
type facts struct {
	now         time.Time
	node        string
	pools       []busyPool
	load        load.View
	keys        []Key // the most refused first
	policies    []policyRate
	lowered     map[string]policy.Adaptation // this gateway's, by policy
	shortfalls  map[string]shortfall         // this gateway's, by shaping rule
	departures  map[string]departures        // this gateway's, by policy
	members     []fleet.MemberView
	health      map[string]*Health  // by gateway, including node
	others      map[string]*traffic // by gateway, without node
	reports     map[string]*reports // by gateway, including node
	servers     fleetServers        // the other gateways' endpoints
	unreachable []string

	found []*entry
}

func (f *facts) status() Status {
	f.found = nil
	for _, p := range f.pools {
		f.judgePool(p)
	}
	f.judgeLoad()
	f.judgeSlowdowns()
	f.judgeThrottling()
	f.judgeGateways()
	f.judgeConditions()
	f.judgeSharing()
	f.judgeProxies()
	f.judgeAdaptive()
	f.judgeGuarantees()
	f.judgeLimits()
	f.judgeDepartures()
	f.judgeSuspects()
	f.judgeWarnings()
	f.rank()

	s := Status{Node: f.node, Level: Well, Headline: "All is well", Problems: []Problem{}, Unreachable: f.unreachable}
	for _, e := range f.found {
		s.Problems = append(s.Problems, e.Problem)
	}
	s.Tenants = f.tenants()
	s.Grouped = f.grouped()
	if len(f.found) > 0 && !f.found[0].Routine {
		s.Level = f.found[0].Level
		s.Headline = f.found[0].Text
	}
	return s
}

// weight is the level that a problem gives to the status.
func (p Problem) weight() int {
	if p.Routine {
		return Well
	}
	return p.Level
}

// entry is a problem with what identifies it.
type entry struct {
	Problem
	kind    *finding.Kind
	labels  finding.Labels
	related map[string][]string // see alerts.Condition
	cause   *entry              // the entry that explains it, or nil
}

// doubledNoun matches text such as "gateway gateway-2".
var doubledNoun = regexp.MustCompile(`\b[Gg]ateway ((?i:gateway))`)

// add records a finding, with the title, severity and page of its kind.
func (f *facts) add(kind *finding.Kind, labels finding.Labels, since time.Time, why ...string) *entry {
	before, name, after := kind.TitleFor(labels)
	name = printable.Text(name)
	if doubledNoun.MatchString(before + name) {
		before = ""
	}
	e := &entry{kind: kind, labels: kind.Label(labels)}
	e.Problem = Problem{
		Kind:     kind.Name,
		Level:    Notable,
		Routine:  kind.Severity == finding.Routine,
		Area:     kind.Area,
		Href:     kind.Href(labels),
		Title:    [3]string{name, after, before},
		Text:     before + name + " " + after,
		Why:      doubledNoun.ReplaceAllString(sentences(why...), "$1"),
		Since:    since.UTC().Truncate(time.Second),
		Restates: kind.Restates,
	}
	if kind.Severity == finding.Problem {
		e.Level = Serious
	}
	f.found = append(f.found, e)
	return e
}
