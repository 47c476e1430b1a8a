package server

import (
	"cmp"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"

	"weir/internal/admin/api"
)

// ownRoutes returns the routes that describe the server.
func (s *Server) ownRoutes() []api.Route {
	return []api.Route{
		api.Show(api.Index, s.index),
		api.Show(api.Live, func() api.Text { return "ok\n" }),
		api.Handle(api.Metrics, s.metrics),
		api.Show(api.GetVersion, s.version),
		api.Show(api.GetOpenAPI, func() api.Document { return api.OpenAPI(s.routes, s.settings.Load().version) }),
		api.Handle(api.WhoAmI, whoAmI),
		api.Handle(api.ShortWhoAmI, whoAmI),
		api.Handle(api.GetCPUProfile, cpuProfile),
		api.Handle(api.GetHeapProfile, heapProfile),
	}
}

func (s *Server) index() api.Text {
	sorted := slices.SortedFunc(slices.Values(s.routes), func(a, b api.Route) int {
		return cmp.Or(strings.Compare(a.Path(), b.Path()), strings.Compare(a.Method(), b.Method()))
	})
	text := fmt.Appendf(nil, "weir %s\n\n", s.settings.Load().version)
	for _, route := range sorted {
		text = fmt.Appendf(text, "%-6s %s\n", route.Method(), route.Path())
	}
	return api.Text(text)
}

func (s *Server) metrics(c *api.Call, _ api.None) (api.Text, error) {
	h := s.settings.Load().metrics
	if h == nil {
		return "", &api.Problem{Status: http.StatusNotFound, Detail: "Metrics are not enabled on this gateway."}
	}
	c.Delegate(h)
	return "", nil
}

func (s *Server) version() api.Version {
	return api.Version{Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH, Version: s.settings.Load().version}
}

func whoAmI(c *api.Call, _ api.None) (api.Identity, error) {
	who := c.Caller()
	return api.Identity{Name: who.Name, Role: who.Role.String(), Restriction: who.Restriction}, nil
}
