package api

import "net/http"

// The endpoints that describe the server itself.
var (
	Index = endpoint[None, Text](Spec{Pattern: "GET /", Role: Viewer, Summary: "List all paths"})

	Live = endpoint[None, Text](Spec{Pattern: "GET /livez", Role: Public, Summary: "Check liveness"})

	Ready = endpoint[None, Text](Spec{Pattern: "GET /readyz", Role: Public, Summary: "Check readiness; a 503 response gives the reason"})

	Metrics = endpoint[None, Text](Spec{Pattern: "GET /metrics", Role: Scraper, Summary: "Get Prometheus metrics"})

	GetVersion = endpoint[None, Version](Spec{Pattern: "GET /api/v1/version", Role: Viewer, Summary: "Show the version"})

	GetOpenAPI = endpoint[None, Document](Spec{
		Pattern: "GET /api/v1/openapi.json",
		Role:    Viewer,
		Summary: "Get the OpenAPI 3.1 document for this API",
	})

	WhoAmI = endpoint[None, Identity](Spec{Pattern: "GET /api/v1/whoami", Role: Scraper, ForRegistrar: true, Summary: "Show the caller's role"})

	// ShortWhoAmI is WhoAmI at its second path.
	ShortWhoAmI = endpoint[None, Identity](Spec{Pattern: "GET /whoami", Role: Scraper, ForRegistrar: true, Summary: WhoAmI.Summary})
)

// Version describes the running program.
type Version struct {
	Go       string `json:"go" doc:"The Go version that weir was built with."`
	Platform string `json:"platform" doc:"The operating system and architecture, such as linux/amd64."`
	Version  string `json:"version" doc:"The version of weir."`
}

// Identity is the caller's name and role.
type Identity struct {
	Name string `json:"name" doc:"The name of the admin token, or 'local' if the gateway has no tokens."`
	Role string `json:"role" doc:"The caller's role: metrics, customers, viewer, checker or admin."`

	Restriction string `json:"restriction,omitempty" doc:"On a gateway without tokens, why the caller is not an admin, and how to become one."`
}

// Readiness returns the route of Ready. unready says why the gateway takes no requests, or returns "".
func Readiness(unready func() string) Route {
	return Handle(Ready, func(*Call, None) (Text, error) {
		if why := unready(); why != "" {
			return "", &Problem{Status: http.StatusServiceUnavailable, Detail: why}
		}
		return "ready\n", nil
	})
}
