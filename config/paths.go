package config

import (
	"fmt"
	"os"
	"path/filepath"
)

// findFile returns where an input file is: at path as seen from the working directory, or else beside the configuration.
// problem is set if it is in neither of two places; all other trouble is left to the code that reads the file.
func (s *source) findFile(path string) (found, problem string) {
	if path == "" || filepath.IsAbs(path) || s.dir == "" {
		return path, ""
	}
	info, err := os.Stat(path)
	if err == nil && !info.IsDir() {
		return path, ""
	}
	beside := s.dir + path // filepath.Join would resolve ".." wrongly if dir is a symbolic link
	if _, err := os.Stat(beside); !os.IsNotExist(err) {
		s.written[beside] = path
		return beside, ""
	}
	if os.IsNotExist(err) {
		return path, fmt.Sprintf("there is no file %s in the working directory or in %s", path, s.dir)
	}
	return path, ""
}

// findFiles applies findFile to every key that names an input file. Outputs (data_dir, the access log) are always relative to
// the working directory: they need not exist yet, so their absence says nothing.
func (k *checker) findFiles() {
	c := k.c
	find := func(file *string, key string, args ...any) {
		var problem string
		if *file, problem = c.source.findFile(*file); problem != "" {
			k.fault(fmt.Sprintf(key, args...), "%s", problem)
		}
	}
	find(&c.Admin.Cert, "admin.cert")
	find(&c.Admin.Key, "admin.key")
	find(&c.TLS.ACME.CAFile, "tls.acme.ca_file")
	find(&c.TLS.ClientAuth.CA, "tls.client_auth.ca")
	find(&c.JWT.JWKSFile, "jwt.jwks_file")
	find(&c.Redis.CA, "redis.ca")
	for i := range c.TLS.Certificates {
		find(&c.TLS.Certificates[i].Cert, "tls.certificates[%d].cert", i)
		find(&c.TLS.Certificates[i].Key, "tls.certificates[%d].key", i)
	}
	for i := range c.Pools {
		find(&c.Pools[i].TLS.CA, "pools[%d].tls.ca", i)
		find(&c.Pools[i].TLS.Cert, "pools[%d].tls.cert", i)
		find(&c.Pools[i].TLS.Key, "pools[%d].tls.key", i)
		if demo := c.Pools[i].Demo; demo != nil {
			find(&demo.File, "pools[%d].demo.file", i)
		}
	}
	for i := range c.Routes {
		r := &c.Routes[i]
		if r.Respond != nil {
			find(&r.Respond.File, "routes[%d].respond.file", i)
		}
		if r.Fallback.Respond != nil {
			find(&r.Fallback.Respond.File, "routes[%d].fallback.respond.file", i)
		}
	}
}
