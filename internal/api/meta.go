package api

import "net/http"

// The endpoints that describe the server itself.
var (
	Index = endpoint[None, Text](Spec{Pattern: "GET /", Role: Viewer, Summary: "List all paths"})

	Live = endpoint[None, Text](Spec{Pattern: "GET /livez", Role: Public, Summary: "Liveness probe"})

	Ready = endpoint[None, Text](Spec{Pattern: "GET /readyz", Role: Public, Summary: "Readiness probe; a 503 says why not"})

	Metrics = endpoint[None, Text](Spec{Pattern: "GET /metrics", Role: Scraper, Summary: "Metrics for Prometheus"})

	GetVersion = endpoint[None, Version](Spec{Pattern: "GET /api/v1/version", Role: Viewer, Summary: "Show the version"})

	GetOpenAPI = endpoint[None, Document](Spec{
		Pattern: "GET /api/v1/openapi.json",
		Role:    Viewer,
		Summary: "Describe this API in OpenAPI 3.1",
	})

	WhoAmI = endpoint[None, Identity](Spec{Pattern: "GET /api/v1/whoami", Role: Scraper, ForRegistrar: true, Summary: "Show the caller's role"})

	// ShortWhoAmI is WhoAmI at its second path.
	ShortWhoAmI = endpoint[None, Identity](Spec{Pattern: "GET /whoami", Role: Scraper, ForRegistrar: true, Summary: WhoAmI.Summary})
)

// Version describes the running program.
type Version struct {
	Go       string `json:"go"`
	Platform string `json:"platform"`
	Version  string `json:"version"`
}

// Identity is the name and the role of the caller's token.
type Identity struct {
	Name string `json:"name"`
	Role string `json:"role"`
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
