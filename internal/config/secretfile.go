package config

import (
	"errors"
	"maps"
	"slices"
)

// SecretFile is a secret that is given as file:/path, with the content that was read.
type SecretFile struct {
	Key  string // such as admin.tokens[0].token
	Path string

	content *string // a pointer, so that fmt does not print it
	fixed   bool    // a new content needs a reload
}

// SecretFiles returns the secrets of c that follow their files, sorted by key. usage.hash_key is not among them.
func (c *Config) SecretFiles() []SecretFile {
	var files []SecretFile
	for _, key := range slices.Sorted(maps.Keys(c.source.secrets)) {
		if f := c.source.secrets[key]; !f.fixed {
			files = append(files, f)
		}
	}
	return files
}

// IsRenewal reports whether c comes from [Config.WithSecrets], so that its other input files have not been checked again.
func (c *Config) IsRenewal() bool { return c.source != nil && c.source.renewal }

// Reread returns f with the content that its file has now, and whether that differs.
func (f SecretFile) Reread() (now SecretFile, changed bool, err error) {
	data, problem := readBounded(f.Path, maxSecret)
	if problem != "" {
		return f, false, errors.New(problem)
	}
	now = f
	now.content = new(string(data))
	return now, f.content == nil || *now.content != *f.content, nil
}

// secretFile returns the file of the secret at key. It reads path, unless the content is known already.
func (s *document) secretFile(key, path string, fixed bool) (f SecretFile, problem string) {
	if f, known := s.secrets[key]; known {
		return f, ""
	}
	if path, problem = s.findFile(path); problem != "" {
		return f, problem
	}
	f, _, err := SecretFile{Key: key, Path: path, fixed: fixed}.Reread()
	if err != nil {
		return f, err.Error()
	}
	s.secrets[key] = f
	return f, ""
}

// SavedRedisPassword returns redis.password as its file or variable has it, if trimming changed it.
func (c *Config) SavedRedisPassword() Secret {
	if c.source == nil {
		return ""
	}
	return c.source.untrimmed["redis.password"]
}
