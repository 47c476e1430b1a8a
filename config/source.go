package config

import "os"

// Source is where a configuration comes from: a file, or a text that never changes.
type Source struct {
	Name string // the file's path, or what messages call the text
	Text []byte // nil for a file
}

// Load reads the configuration, and the secrets and files that it names.
func (s Source) Load() (*Config, error) {
	if s.Text == nil {
		return Load(s.Name, os.LookupEnv)
	}
	return Parse(s.Name, s.Text, os.LookupEnv)
}
