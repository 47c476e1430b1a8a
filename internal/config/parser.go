package config

import (
	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// parser turns one text into a Config.
type parser struct {
	path string // relative files are looked for beside it
	name string // for messages
	env  func(string) (string, bool)

	secrets  map[string]SecretFile // by key; their files are not read again
	previous *document             // set for a renewal of its secrets
	review   *Review               // set by Source.LoadForReview

	hasGeneratedRoutes bool // see Source.GeneratedRoutes
	hasRun             bool // see Source.HasRun

	dataHome dataHome

	composition // its inputs must be set before read

	text  []byte
	lines int
	root  *yaml.Node

	explains bool // see faultList
}

// read checks the syntax and keeps the tree, with all that it includes.
func (p *parser) read(data []byte) error {
	faults := &faultList{file: p.name, explains: p.explains}
	p.root = readTree(data, faults)
	p.text, p.lines = data, faults.lines
	if p.root != nil && p.root.Kind != yaml.MappingNode {
		faults.add(yamltree.PlaceOf(p.root), "", "expected a mapping, but found %s; set `listeners: …`", describe(p.root))
	} else if p.root != nil {
		c := newComposer(data, p.inputs, p.env, faults)
		p.root = c.compose(p.root)
		p.composition = c.composition
	}
	return faults.err()
}
