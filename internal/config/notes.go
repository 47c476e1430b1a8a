package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// This file gives package lint what only a load can know, and places its warnings in the files.

// Notes is what a load has noticed and accepted. Callers must not change its maps and lists.
type Notes struct {
	EmptyGuards map[string]string // warning for each empty guard, by path
	Omissions   map[string]string // warning for each section that lacks a key, by path
	WeakHashes  map[string]string // warning for each password file with weak hashes, by path
	OTel        []string          // problems of the OTEL_ variables
	EmptyFiles  []string          // included files without a value
	HasIncludes bool

	Dir          string            // directory of the main file, with a trailing separator; empty for the working directory
	InputFiles   map[string]string // location of each input file, by its path as written
	AddressLists map[string]string // location of each address list, by its path as written
}

// Notes returns what the load of c has noticed.
func (c *Config) Notes() Notes {
	s := c.source
	return Notes{
		EmptyGuards:  s.emptyGuards,
		Omissions:    s.omissions,
		WeakHashes:   s.weakHashes,
		OTel:         s.otel.warnings,
		EmptyFiles:   s.emptyFiles,
		HasIncludes:  s.itemLines != nil,
		Dir:          s.dir,
		InputFiles:   s.found,
		AddressLists: s.inputs.lists,
	}
}

// Locate returns the node at path, or its nearest ancestor, and whether the files give the value. The first call parses them again.
func (c *Config) Locate(path string) (n *yaml.Node, given bool) { return c.source.locate(path) }

// HasValue reports whether one of the route's own keys has a value other than zero.
func (r *Route) HasValue(key string) bool {
	field := layoutOf(reflect.TypeFor[Route]()).byKey[key]
	return !reflect.ValueOf(r).Elem().Field(field.index).IsZero()
}

// CollectWarnings returns the warnings that find gives, in file order and without secrets.
func (c *Config) CollectWarnings(find func(warnFunc)) Faults {
	w := &faultList{file: c.source.name, spans: c.source.spans}
	find(func(path, format string, args ...any) {
		if c.HasGeneratedRoutes && strings.HasPrefix(path, "routes[") {
			return
		}
		w.add(c.source.placeOfWarning(path), path, format, args...)
	})
	if w.err() != nil { // it also sorts them
		w.hideSecrets(c.Secrets().Hider(c))
	}
	for i, f := range w.list {
		if o, ok := c.source.overrides[f.Path]; ok {
			w.list[i] = Fault{File: o.from, Path: f.Path, Message: f.Message}
		}
	}
	return w.list
}

// placeOfWarning is place, but returns the route itself for a key that shared settings contribute to. Other routes may use the
// same settings without fault. An empty value is reported where it is written.
func (s *document) placeOfWarning(path string) yamltree.Place {
	var i int
	if _, err := fmt.Sscanf(path, "routes[%d].", &i); err == nil && s.emptyGuards[path] == "" {
		setsKey := func(u SharedUse) bool { return slices.Contains(u.Keys, yamltree.Steps(path)[2]) }
		if slices.ContainsFunc(s.shared[i], setsKey) && s.omissions[path] == "" {
			return s.place(fmt.Sprintf("routes[%d]", i))
		}
	}
	return s.place(path)
}

// WarningCache holds warnings that are costly to find, because each status asks for them.
type WarningCache struct {
	once     sync.Once
	warnings Faults
}

// Get returns what find returned on the first call. A nil cache has no warnings.
func (w *WarningCache) Get(find func() Faults) Faults {
	if w == nil {
		return nil
	}
	w.once.Do(func() { w.warnings = find() })
	return w.warnings
}

// WarningCache returns the cache that all copies of c share.
func (c *Config) WarningCache() *WarningCache { return &c.source.warnings }

// WarningCache returns the cache that all copies of p share. It is nil for a policy of the file.
func (p *Policy) WarningCache() *WarningCache { return p.warnings }
