package api

import "weir/config"

// The endpoints about the configuration.
var (
	GetConfig = endpoint[None, *Config](Spec{
		Pattern: "GET /api/v1/config",
		Role:    Viewer,
		Summary: "Show the effective configuration, without secrets",
	})

	ListSources = endpoint[None, []config.Setting](Spec{
		Pattern: "GET /api/v1/config/sources",
		Role:    Viewer,
		Summary: "List every effective value with its source",
	})

	// Validate needs an admin, because it reads the files that the body names.
	Validate = endpoint[ConfigFile, Validated](Spec{
		Pattern: "POST /api/v1/config/validate",
		Role:    Admin,
		Summary: "Check a configuration file; a 422 lists its errors",
		MaxBody: MaxConfig,
		Media:   yamlMedia,
		AtOnce:  2, // each may take 16 MiB, and what that decodes to
		Lenient: true,
	})

	Reload = endpoint[None, *Reloaded](Spec{
		Pattern:   "POST /api/v1/config/reload",
		Role:      Admin,
		Summary:   "Read the configuration file again; after an error the old one stays active",
		Audit:     "reload",
		LogFaults: true,
	})
)

// Config is the effective configuration.
type Config struct {
	Keys any `json:"-"` // from config.Config.Redacted; a client reads them from Reply.Body
}

func (c Config) configKeys() any { return c.Keys }

// MarshalJSON sends the keys.
func (c Config) MarshalJSON() ([]byte, error) { return joinJSON(c, struct{}{}) }

// ConfigFile is a configuration to validate.
type ConfigFile struct {
	Name string `query:"name" default:"config.yaml" doc:"What messages call the file."`
	Body []byte `body:"text" doc:"The file."`
}

// Validated is the response for a valid configuration.
type Validated struct {
	Valid    bool          `json:"valid"`
	Warnings config.Faults `json:"warnings,omitempty"`
}

// Reloaded is the response to a reload.
type Reloaded struct {
	Hash     string        `json:"hash"`
	Routes   int           `json:"routes"`
	Pools    int           `json:"pools"`
	Policies int           `json:"policies"`
	Warnings config.Faults `json:"warnings,omitempty"`
}
