package api

import "weir/internal/config"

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
		Summary: "Validate a configuration file; a 422 response lists any errors",
		MaxBody: MaxConfig,
		Media:   yamlMedia,
		AtOnce:  2, // each may take 16 MiB, and what that decodes to
		Lenient: true,
	})

	Reload = endpoint[None, *Reloaded](Spec{
		Pattern:   "POST /api/v1/config/reload",
		Role:      Admin,
		Summary:   "Reload the configuration file; on error, the previous configuration stays active",
		Audit:     "reload",
		LogFaults: true,
	})
)

// Config is the effective configuration.
type Config struct {
	Keys any `json:"-"` // from config.Config.Redacted; a client reads them from Reply.Body

	// A configuration file ignores keys that begin with x-, so the response still loads as one.
	Auto map[string]string `json:"x-auto,omitempty" doc:"The paths of the keys that are auto, each with a description of what applies."`
}

func (c Config) configKeys() any { return c.Keys }

// MarshalJSON sends Keys and the other fields as one object.
func (c Config) MarshalJSON() ([]byte, error) {
	type plain Config
	return joinJSON(c, plain(c))
}

// ConfigFile is a configuration to validate.
type ConfigFile struct {
	Name string `query:"name" default:"config.yaml" doc:"The file name to use in error messages."`
	Body []byte `body:"text" doc:"The contents of the configuration file."`
}

// Validated is the response for a valid configuration.
type Validated struct {
	Valid    bool          `json:"valid" doc:"Whether the configuration is valid. Always true, because an invalid configuration returns 422."`
	Warnings config.Faults `json:"warnings,omitempty" doc:"Validation warnings for the configuration."`
}

// Reloaded is the response to a reload.
type Reloaded struct {
	Hash     string        `json:"hash" doc:"The hash of the active configuration."`
	Routes   int           `json:"routes" doc:"The number of routes in the active configuration."`
	Pools    int           `json:"pools" doc:"The number of pools in the active configuration."`
	Policies int           `json:"policies" doc:"The number of policies in the active configuration."`
	Warnings config.Faults `json:"warnings,omitempty" doc:"Validation warnings for the configuration."`
}
