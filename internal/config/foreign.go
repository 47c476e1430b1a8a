package config

import (
	"reflect"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// ForeignFile decodes a configuration file of another program, and collects messages about it with their positions.
type ForeignFile struct{ faults faultList }

// NewForeignFile returns a ForeignFile whose messages have that file name.
func NewForeignFile(name string) *ForeignFile { return &ForeignFile{faults: faultList{file: name}} }

// Decode fills the struct that target points to, by the same tags as [Config] has, and records the faults.
// It expands no variables, reads no files, and accepts the booleans of YAML 1.1.
func (f *ForeignFile) Decode(root *yaml.Node, target any) {
	d := &decoder{faults: &f.faults, verbatim: true, yaml11: true}
	d.value(root, reflect.ValueOf(target).Elem(), nil)
}

// Addf records a message about the value at path.
func (f *ForeignFile) Addf(p yamltree.Place, path, format string, args ...any) {
	f.faults.add(p, path, format, args...)
}

// Messages returns the messages in the order in which they were recorded.
func (f *ForeignFile) Messages() Faults { return f.faults.list }
