package overlay

import (
	"fmt"
	"strconv"
	"strings"

	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/control/seal"
)

// Settings is [config.Config.Settings] with all stored entries, and with the store as their source.
func (l *Layer) Settings() (all []config.Setting, ignored []string) {
	all, ignored = l.Conf.SettingsOver(func(path string) string { return l.source(l.keyAt(path)) })
	resolved.Describe(l.Conf, all)
	for i, s := range all {
		if seal.Sealed(l.inForce(l.keyAt(s.Key)).Value) {
			all[i].Value = config.Redact(s.Key, s.Value)
		}
	}
	for _, spec := range kinds {
		if spec.settings != nil {
			all = append(all, spec.settings(l)...)
		}
	}
	return all, ignored
}

// keyAt returns the key of the entry that could hold a path, or "".
func (l *Layer) keyAt(path string) string {
	end := strings.IndexAny(path+".", ".[")
	for _, spec := range kinds {
		if spec.nameAt == nil || spec.section != path[:end] {
			continue
		}
		if name := spec.nameAt(l.Conf, path[end:]); name != "" {
			return spec.prefix.key(name)
		}
	}
	return ""
}

// itemAt returns the item that a path such as "[2].rate" begins with, or a zero item.
func itemAt[T any](items []T, path string) *T {
	index, _, _ := strings.Cut(strings.TrimPrefix(path, "["), "]")
	i, err := strconv.Atoi(index)
	if err != nil || i < 0 || i >= len(items) {
		return new(T)
	}
	return &items[i]
}

// source names the change that wrote the version in force, or returns "" if there is none.
func (l *Layer) source(key string) string {
	e := l.inForce(key)
	if e.Value == "" {
		return ""
	}
	if c, err := l.commit(e.Revision); err == nil {
		return fmt.Sprintf("store, change %d by %s", c.Revision, c.Author)
	}
	return "store"
}
