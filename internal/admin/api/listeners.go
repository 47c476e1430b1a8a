package api

import "time"

// ListListeners is the endpoint of the listeners and their certificates.
var ListListeners = endpoint[None, ListenersView](Spec{
	Pattern: "GET /api/v1/listeners",
	Role:    Viewer,
	Summary: "List this gateway's listeners and certificates",
})

// ListenersView is where a gateway accepts connections.
type ListenersView struct {
	Listeners    []ListenerView    `json:"listeners" doc:"The listeners, in the order of the configuration."`
	Certificates []CertificateView `json:"certificates" doc:"The certificates in use, the first to expire first."`
}

// ListenerView is one listener.
type ListenerView struct {
	Name        string   `json:"name" doc:"The listener's name."`
	Address     string   `json:"address" doc:"The address that it listens on."`
	TLS         bool     `json:"tls" doc:"Whether it terminates TLS."`
	Protocols   []string `json:"protocols" doc:"The protocols that it serves: HTTP/1.1, HTTP/2 or HTTP/3."`
	Connections int64    `json:"connections" doc:"The number of open connections."`
}

// CertificateView is one certificate.
type CertificateView struct {
	Names   []string  `json:"names" doc:"The DNS names that it covers, or else its IP addresses."`
	Expires time.Time `json:"expires" doc:"When it expires."`
	File    string    `json:"file,omitempty" doc:"The file that it comes from. Omitted for a certificate from ACME."`
}
