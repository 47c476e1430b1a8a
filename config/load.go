package config

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Parse reads a configuration from data and the files that it names, without overrides; [Source.Load] applies those. name is the file's path, or stands
// for it in messages. env resolves ${NAME}. data must not change afterwards. The error is [Faults].
func Parse(name string, data []byte, env func(string) (string, bool)) (*Config, error) {
	p := &parser{path: name, name: name, env: env}
	p.inputs = newInputs(name)
	if err := p.read(data); err != nil {
		return nil, err
	}
	c, faults := p.build(nil)
	return c, faults.err()
}

// parser turns one text into a Config.
type parser struct {
	path string // relative files are looked for beside it
	name string // for messages
	env  func(string) (string, bool)

	secrets  map[string]SecretFile // by key; their files are not read again
	previous *document             // set for a renewal of its secrets
	review   *Review               // set by Source.LoadForReview

	ignoredKeys *regexp.Regexp // If it is set, faults at these keys don't count, and the result must never become active.

	composition // its inputs must be set before read

	text  []byte
	lines int
	root  *yaml.Node
}

// read checks the syntax and keeps the tree, with all that it includes.
func (p *parser) read(data []byte) error {
	faults := &faultList{file: p.name}
	p.root = readTree(data, faults)
	p.text, p.lines = data, faults.lines
	if p.root != nil && p.root.Kind != yaml.MappingNode {
		faults.add(placeOf(p.root), "", "expected a mapping, but found %s; set `listeners: …`", describe(p.root))
	} else if p.root != nil {
		c := newComposer(data, p.inputs, p.env, faults)
		p.root = c.compose(p.root)
		p.composition = c.composition
	}
	return faults.err()
}

// build decodes and checks the tree with overrides in it. The Config is nil if there are faults.
func (p *parser) build(overrides map[string]override) (*Config, *faultList) {
	root := p.root
	for _, key := range slices.Sorted(maps.Keys(overrides)) {
		root = withValue(root, steps(key), overrides[key].text)
	}
	c := layoutOf(reflect.TypeFor[Config]()).defaults.Interface().(Config)
	dir, _ := filepath.Split(p.path)
	c.source = &document{
		name:      p.name,
		dir:       dir,
		text:      p.text,
		env:       p.env,
		overrides: overrides,
		expanded:  map[string]string{},
		written:   map[string]string{},
		uses:      variableUses{compared: map[string]string{}, visible: map[string]bool{}},
		secrets:   map[string]SecretFile{},
		found:     map[string]string{},
		bodies:    map[string]string{},
		untrimmed: map[string]Secret{},

		composition: p.composition,
		emptyGuards: map[string]string{},
		weakHashes:  map[string]string{},
	}
	c.source.substitutions = map[string][]Substitution{"routes": slices.Clone(p.variables)}
	c.source.given = givenKeys(root)
	maps.Copy(c.source.secrets, p.secrets)
	if p.previous != nil {
		c.source.renew(p.previous)
	}
	faults := &faultList{file: p.name, lines: p.lines, spans: p.spans, ignored: p.ignoredKeys}
	if p.review != nil {
		c.source.review = p.review
		c.source.renewal = true // A review reads no certificates, key sets or password files either.
		faults.review = p.review
	}
	d := &decoder{env: p.env, source: c.source, faults: faults, expanded: c.source.expanded}
	d.value(root, reflect.ValueOf(&c).Elem(), nil)
	if c.Node.Name == "" && p.review == nil {
		c.Node.Name, _ = os.Hostname()
	}
	check(&c, root, faults)
	if faults.err() != nil {
		faults.hideSecrets(c.Secrets().Hider(&c))
		return nil, faults
	}
	maps.Copy(c.source.emptyGuards, p.warnings)
	return &c, faults
}

// check records every fault of c that decoding could not see. It is silent about paths that have a fault already.
func check(c *Config, root *yaml.Node, faults *faultList) {
	k := &checker{c: c, root: root, faults: faults, known: &known{}}
	c.known = k.known
	k.pools = namesOf(c.Pools, func(p *Pool) string { return p.Name })
	k.known.routes = namesOf(c.Routes, func(r *Route) string { return r.Name })
	k.readOTelEnvironment()
	k.findFiles()
	k.defaultPayer()
	k.implyDescriptor()
	k.checkDimensions()
	k.checkJWT()
	k.checkAuth()
	k.checkBodyUse()
	k.checkAdmin()
	k.checkCluster()
	k.checkInflux()
	k.checkControl()
	k.checkUsage()
	k.checkCustomers()
	k.checkAnalytics()
	k.checkBilling()
	k.checkTracing()
	k.checkListeners()
	k.checkEvents()
	k.checkAlerts()
	k.checkTLS()
	k.checkBackpressure()
	for i := range c.Pools {
		k.checkPool(&c.Pools[i], fmt.Sprintf("pools[%d]", i))
	}
	k.checkNames("pools", len(c.Pools), func(i int) string { return c.Pools[i].Name })
	for i := range c.Routes {
		k.checkRoute(&c.Routes[i], fmt.Sprintf("routes[%d]", i))
		k.checkRanges(fmt.Sprintf("routes[%d]", i), c.Routes[i].Allow, c.Routes[i].Deny)
	}
	k.checkNames("routes", len(c.Routes), func(i int) string { return c.Routes[i].Name })
	k.stretchTimeouts()
	k.checkShaping()
	k.checkSwitches()
	k.checkPolicies()
	k.checkPlans()
	k.checkRLS()
	k.checkGuards()
	k.implyRequestLimits()
}
