package config

import (
	"encoding/json"

	"go.yaml.in/yaml/v3"
)

// Load reads the file at path, without overrides. env resolves ${NAME}. The error is [Faults].
//
// Deprecated: Use [Source.Load], or [Parse] for another environment than that of the process.
func Load(path string, env func(string) (string, bool)) (*Config, error) {
	data, problem := readBounded(path, maxFile)
	if problem != "" {
		return nil, Faults{{File: path, Line: 1, Col: 1, Message: problem}}
	}
	return Parse(path, data, env)
}

// MarshalYAML writes what MarshalJSON does, as YAML.
//
// Deprecated: Use [Config.MarshalJSON]. JSON is valid YAML.
func (c *Config) MarshalYAML() (any, error) {
	text, err := c.MarshalJSON()
	if err != nil {
		return nil, err
	}
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	return withoutStyle(document.Content[0]), nil
}

// withoutStyle drops JSON's braces and quotes. The encoder quotes the strings that need it.
func withoutStyle(n *yaml.Node) *yaml.Node {
	n.Style = 0
	for _, child := range n.Content {
		withoutStyle(child)
	}
	return n
}

// MarshalJSON writes String.
//
// Deprecated: Use [Secret.MarshalText], which encoding/json calls.
func (s Secret) MarshalJSON() ([]byte, error) { return json.Marshal(s.String()) }

// MarshalYAML writes String.
//
// Deprecated: Use [Secret.MarshalText], which the YAML encoder calls.
func (s Secret) MarshalYAML() (any, error) { return s.String(), nil }
