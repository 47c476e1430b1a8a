// Package faultkind names the validation errors that the Kubernetes controller must explain in its own way, because its users
// can't edit the configuration file.
package faultkind

// The kinds. Most errors have none.
const (
	NeedsSection     = "needs_section"     // The fix is in another section of the file.
	Misspelled       = "misspelled"        // The error suggests the name that was probably meant.
	UnknownDimension = "unknown_dimension" // No dimension has that name, or a similar one.
	UnknownRoute     = "unknown_route"     // No route has that name.
	Conflict         = "conflict"          // Two entries of route_settings contradict each other.
)
