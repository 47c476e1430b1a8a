package compress

// DefaultTypes are media types that are large as text and not compressed by themselves. Server-sent events are not among
// them: each stream would hold an encoder for as long as it lasts.
var DefaultTypes = []string{
	"text/html", "text/css", "text/plain", "text/javascript", "text/xml", "text/csv", "text/markdown",
	"application/json", "application/*+json", "application/x-ndjson", "application/javascript", "application/xml", "application/*+xml",
	"application/wasm", "application/yaml", "image/svg+xml",
}

// DefaultMinimum is the length in bytes below which compression saves no packet.
const DefaultMinimum = 1024
