package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"

	"go.yaml.in/yaml/v3"

	"weir/internal/pemfile"
)

// Load reads the file at path. env looks up environment variables (os.LookupEnv); secrets and files that the file names are
// read too, from the working directory or else from beside the file.
// The error is [Faults]: everything wrong with the file at once.
func Load(path string, env func(string) (string, bool)) (*Config, error) {
	data, problem := readBounded(path, maxFile)
	if problem != "" {
		return nil, Faults{{File: path, Line: 1, Col: 1, Message: problem}}
	}
	return Parse(path, data, env)
}

// Parse is Load for bytes that are already there; name is the file's path, or stands for it in messages.
// data must not change afterwards.
func Parse(name string, data []byte, env func(string) (string, bool)) (*Config, error) {
	return ParseAt(name, name, data, env)
}

// ParseAt is Parse for a text that is meant to replace the file at path: the files it names are looked for beside that.
func ParseAt(path, name string, data []byte, env func(string) (string, bool)) (*Config, error) {
	faults := &faultList{file: name}
	root := readTree(data, faults)
	if root != nil && root.Kind != yaml.MappingNode {
		faults.add(placeOf(root), "", "%s where keys are wanted: write listeners: …", describe(root))
	}
	if len(faults.list) > 0 {
		return nil, faults.err()
	}
	dir, _ := filepath.Split(path)
	c := &Config{source: &document{name: name, dir: dir, text: data,
		written: map[string]string{}, bundles: map[string]*pemfile.Bundle{}, trimmed: map[string]bool{}}}
	v := reflect.ValueOf(c).Elem()
	keep := c.source
	v.Set(layoutOf(v.Type()).defaults)
	c.source = keep
	d := &decoder{env: env, source: c.source, faults: faults, expanded: map[string]string{}}
	d.value(root, v, nil)
	c.source.expanded = d.expanded
	if c.Node.Name == "" {
		c.Node.Name, _ = os.Hostname()
	}
	check(c, root, faults)
	if err := faults.err(); err != nil {
		return nil, err
	}
	return c, nil
}

// check records every fault of c that decoding could not see. It is silent about paths that have a fault already.
func check(c *Config, root *yaml.Node, faults *faultList) {
	k := &checker{c: c, root: root, faults: faults, known: &known{}}
	c.known = k.known
	k.pools = namesOf(c.Pools, func(p *Pool) string { return p.Name })
	k.known.routes = namesOf(c.Routes, func(r *Route) string { return r.Name })
	k.findFiles()
	k.checkDimensions()
	k.checkJWT()
	k.checkAdmin()
	k.checkCluster()
	k.checkListeners()
	k.checkTLS()
	k.checkBackpressure()
	for i := range c.Pools {
		k.checkPool(&c.Pools[i], fmt.Sprintf("pools[%d]", i))
	}
	k.checkNames("pools", len(c.Pools), func(i int) string { return c.Pools[i].Name })
	for i := range c.Routes {
		k.checkRoute(&c.Routes[i], fmt.Sprintf("routes[%d]", i))
	}
	k.checkNames("routes", len(c.Routes), func(i int) string { return c.Routes[i].Name })
	k.checkShaping()
	k.checkPolicies()
}
