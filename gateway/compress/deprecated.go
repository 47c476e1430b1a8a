package compress

// DefaultTypes are media types that compress well. Event streams are left out, because each would hold an encoder.
//
// Deprecated: Use the default of Types in config.RouteCompress.
var DefaultTypes = []string{
	"text/html", "text/css", "text/plain", "text/javascript", "text/xml", "text/csv", "text/markdown",
	"application/json", "application/*+json", "application/x-ndjson", "application/javascript",
	"application/xml", "application/*+xml", "application/wasm", "application/yaml", "image/svg+xml",
}

// DefaultMinimum is the length in bytes below which compression saves no packet.
//
// Deprecated: Use the default of MinSize in config.RouteCompress.
const DefaultMinimum = 1024
