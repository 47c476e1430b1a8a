package config

import (
	"maps"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/fileglob"
	"weir/internal/config/yamltree"
)

// This file puts the last content of lost files back into the tree. inputs_kept.go decides which files those are.

// withKeptFiles returns what a pattern has found, with the kept files that it covers in their places.
func (c *composer) withKeptFiles(pattern string, found fileglob.Result) fileglob.Result {
	dir, _ := filepath.Split(c.inputs.main)
	var kept []string
	for path, f := range c.inputs.included {
		if f.isKept && fileglob.Covers(dir, pattern, path) {
			kept = append(kept, path)
		}
	}
	if kept == nil {
		return found
	}
	found.Files = slices.Concat(found.Files, kept)
	slices.SortFunc(found.Files, fileglob.Compare)
	if found.IsDirMissing {
		found.Err = nil
	}
	return found
}

// itemName identifies a route, pool, policy, plan or customer.
type itemName struct{ section, name string }

func nameOfItem(section string, item *yaml.Node) itemName {
	if name := valueAt(yamltree.Follow(item), "name"); name != nil {
		return itemName{section, name.Value}
	}
	return itemName{}
}

// withoutMoved returns a section's items, except those of kept files that have moved to a file on disk. It records them,
// so that they don't come back when that file deletes them.
func (c *composer) withoutMoved(section string, items []*yaml.Node) []*yaml.Node {
	fileOf := func(item *yaml.Node) string {
		file, _ := c.spans.resolve(c.faults.file, item.Line)
		return file
	}
	onDisk := map[itemName]bool{}
	for _, item := range items {
		if !c.inputs.included[fileOf(item)].isKept {
			onDisk[nameOfItem(section, item)] = true
		}
	}
	return slices.DeleteFunc(items, func(item *yaml.Node) bool {
		name := nameOfItem(section, item)
		f := c.inputs.included[fileOf(item)]
		if f.isKept && onDisk[name] && !f.moved[name] {
			moved := map[itemName]bool{name: true}
			maps.Copy(moved, f.moved) // The active configuration shares the old map.
			f.moved = moved
			c.inputs.included[fileOf(item)] = f
		}
		return f.moved[name]
	})
}
