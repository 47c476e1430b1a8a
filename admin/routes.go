package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// New returns a server for c.
func New(c Controller, o Options) *Server {
	s := &Server{controller: c, validating: make(chan struct{}, 2)}
	s.Reconfigure(o)
	s.handler = s.guard(s.routes())
	return s
}

// call is one method of one path.
type call struct {
	need role
	do   handler
}

// calls are the methods of a path. GET answers HEAD too.
type calls map[string]call

// paths is the whole API, by pattern of http.ServeMux.
func (s *Server) paths() map[string]calls {
	return map[string]calls{
		"/{$}":                    {"GET": {viewer, s.index}},
		"/livez":                  {"GET": {nobody, func(w http.ResponseWriter, _ *http.Request) error { return sendText(w, "ok\n") }}},
		"/readyz":                 {"GET": {nobody, s.ready}},
		"/metrics":                {"GET": {viewer, s.metrics}},
		"/api/v1/routes":          {"GET": {viewer, show(s.controller.Routes)}},
		"/api/v1/pools":           {"GET": {viewer, show(s.controller.Pools)}},
		"/api/v1/cluster":         {"GET": {viewer, show(s.controller.Cluster)}},
		"/api/v1/sinks":           {"GET": {viewer, show(s.controller.Sinks)}},
		"/api/v1/redis":           {"GET": {viewer, show(s.controller.Redis)}},
		"/api/v1/config":          {"GET": {viewer, show(s.controller.Config)}},
		"/api/v1/version":         {"GET": {viewer, s.version}},
		"/api/v1/events":          {"GET": {viewer, s.events}},
		"/api/v1/usage":           {"GET": {viewer, books(s.controller.UsageReport)}},
		"/api/v1/invoice":         {"GET": {viewer, books(s.controller.Invoices)}},
		"/api/v1/forecast":        {"GET": {viewer, s.forecast}},
		"/api/v1/explain":         {"POST": {viewer, s.explain}},
		"/api/v1/policies":        {"GET": {viewer, s.policies(items.list)}, "POST": {administrator, s.policies(items.create)}},
		"/api/v1/policies/{name}": {"GET": {viewer, s.policies(items.get)}, "PUT": {administrator, s.policies(items.put)}, "DELETE": {administrator, s.policies(items.delete)}},
		"/api/v1/switches":        {"GET": {viewer, s.switches(items.list)}, "POST": {administrator, s.switches(items.create)}},
		"/api/v1/switches/{name}": {"GET": {viewer, s.switches(items.get)}, "PUT": {administrator, s.switches(items.put)}, "DELETE": {administrator, s.switches(items.delete)}},
		"/api/v1/backpressure":    {"GET": {viewer, s.backpressure}, "POST": {administrator, s.setBackpressure}, "DELETE": {administrator, s.dropBackpressure}},
		"/api/v1/control":         {"GET": {viewer, s.controlStatus}},
		"/api/v1/control/backup":  {"GET": {administrator, s.backupStore}},
		"/api/v1/control/restore": {"POST": {administrator, s.restoreStore}},
		"/api/v1/control/accept":  {"POST": {administrator, s.acceptStore}},
		"/api/v1/cache":           {"DELETE": {administrator, s.purge}},
		"/api/v1/check":           {"POST": {viewer, s.check}}, // which asks for more if it spends
		"/api/v1/metrics":         {"GET": {viewer, s.usage}},
		"/api/v1/keys/{key}":      {"DELETE": {administrator, s.resetKey}},
		"/api/v1/config/validate": {"POST": {administrator, s.validate}},
		"/api/v1/config/reload":   {"POST": {administrator, s.reload}},
		"/api/v1/pools/{pool}/endpoints/{address}/drain": {"POST": {administrator, s.steer("drain")}},
		"/api/v1/pools/{pool}/endpoints/{address}/ready": {"POST": {administrator, s.steer("ready")}},

		"/api/v1/policies/{name}/simulate": {"POST": {viewer, s.simulate}},

		"/api/v1/anomalies":             {"GET": {viewer, s.anomalies}},
		"/api/v1/anomalies/{id}/wrong":  {"PUT": {administrator, s.annotate("mark anomaly", Anomalies.MarkAnomaly)}, "DELETE": {administrator, s.annotate("unmark anomaly", Anomalies.UnmarkAnomaly)}},
		"/api/v1/planned-events":        {"GET": {viewer, show(s.plannedEvents)}},
		"/api/v1/planned-events/{name}": {"PUT": {administrator, s.announceEvent}, "DELETE": {administrator, s.annotate("cancel event", Anomalies.CancelEvent)}},
		"/api/v1/analytics/step":        {"POST": {administrator, s.stepReplay}},

		"/whoami":                      {"GET": {viewer, whoami}},
		"/api/v1/whoami":               {"GET": {viewer, whoami}},
		"/api/v1/config/sources":       {"GET": {viewer, show(func() any { return s.controller.Sources() })}},
		"/api/v1/changes":              {"GET": {viewer, s.changes}, "POST": {administrator, s.applyChanges}},
		"/api/v1/changes/{id}":         {"GET": {viewer, s.change}},
		"/api/v1/changes/{id}/restore": {"POST": {administrator, s.takeBack("restore", History.RestoreChange)}},
		"/api/v1/changes/{id}/revert":  {"POST": {administrator, s.takeBack("revert", History.RevertChange)}},

		"/api/v1/status":  {"GET": {viewer, show(s.controller.Status)}},
		"/api/v1/history": {"GET": {viewer, show(s.controller.Traffic)}},
		"/api/v1/keys":    {"GET": {viewer, s.keys}},

		"/api/v1/alerts":        {"GET": {viewer, show(func() any { return s.controller.Alerts() })}},
		"/api/v1/alerts/test":   {"POST": {administrator, s.testAlert}},
		"/api/v1/silences":      {"GET": {viewer, show(func() any { return s.controller.Alerts().Silences })}, "POST": {administrator, s.silence}},
		"/api/v1/silences/{id}": {"DELETE": {administrator, s.unsilence}},
	}
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	for pattern, c := range s.paths() {
		mux.Handle(pattern, s.dispatch(c))
	}
	mux.Handle("/", handler(func(w http.ResponseWriter, r *http.Request) error {
		return problem{Status: http.StatusNotFound, Detail: "There is no " + quote(r.URL.Path) + "; GET / lists all paths."}
	}))
	return mux
}

// dispatch picks a path's call by method and checks the role it needs.
func (s *Server) dispatch(all calls) http.Handler {
	allow := make([]string, 0, len(all)+1)
	for method := range all {
		allow = append(allow, method)
		if method == "GET" {
			allow = append(allow, "HEAD")
		}
	}
	slices.Sort(allow)
	return handler(func(w http.ResponseWriter, r *http.Request) error {
		method := r.Method
		if method == "HEAD" {
			method = "GET"
		}
		c, ok := all[method]
		if !ok {
			w.Header().Set("Allow", strings.Join(allow, ", "))
			return problem{Status: http.StatusMethodNotAllowed, Detail: quote(r.Method) + " is not allowed here; use " + strings.Join(allow, ", ") + "."}
		}
		if who(r).role < c.need {
			return s.forbid(r, "may only read; this", "admin")
		}
		return c.do(w, r)
	})
}

// index lists what there is.
func (s *Server) index(w http.ResponseWriter, _ *http.Request) error {
	var lines []string
	for pattern, all := range s.paths() {
		for method := range all {
			lines = append(lines, fmt.Sprintf("%-6s %s\n", method, strings.TrimSuffix(pattern, "{$}")))
		}
	}
	slices.SortFunc(lines, func(a, b string) int { return cmp.Or(strings.Compare(a[7:], b[7:]), strings.Compare(a, b)) })
	return sendText(w, "weir "+s.settings.Load().version+"\n\n"+strings.Join(lines, ""))
}

func show(what func() any) handler {
	return func(w http.ResponseWriter, _ *http.Request) error { return sendJSON(w, what()) }
}
