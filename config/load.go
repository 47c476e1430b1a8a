package config

import (
	"os"
	"path/filepath"
	"reflect"
	"sync"

	"go.yaml.in/yaml/v3"

	"weir/internal/pemfile"
)

// source is the text a Config came from.
type source struct {
	name string
	dir  string // of the file, with a trailing separator; empty for the working directory
	text []byte
	once sync.Once // fills root, for Pos
	root *yaml.Node

	expanded map[string]string // text of the file by what variables made of it
	written  map[string]string // paths as the file has them, by where they were found

	// For Warnings, by the path of the key.
	bundles map[string]*pemfile.Bundle
	trimmed map[string]bool // secrets that lost more than a file's final newline
}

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
	c := &Config{source: &source{name: name, dir: dir, text: data,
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
