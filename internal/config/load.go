package config

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"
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

// WithSecrets builds c again from the text and the overrides that it came from, with the content of files. All other
// secrets keep their values, and no file is read. What [Config.With] and its kin added is not carried over.
// The error is [Faults].
func (c *Config) WithSecrets(files ...SecretFile) (*Config, error) {
	s := c.source
	p := &parser{secrets: maps.Clone(s.secrets), previous: s}
	for _, f := range files {
		p.secrets[f.Key] = f
	}
	return c.rebuild(p)
}

// build decodes and checks the tree with overrides in it. The Config is nil if there are faults.
func (p *parser) build(overrides map[string]override) (*Config, *faultList) {
	root := p.withOverrides(overrides)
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
		secrets:   map[string]SecretFile{},
		found:     map[string]string{},
		bodies:    map[string]string{},
		untrimmed: map[string]Secret{},

		composition: p.composition,
		emptyGuards: map[string]string{},
		weakHashes:  map[string]string{},
	}
	c.source.substitutions = map[string][]Substitution{"routes": slices.Clone(p.variables)}
	maps.Copy(c.source.secrets, p.secrets)
	if p.previous != nil {
		c.source.renew(p.previous)
	}
	faults := &faultList{file: p.name, lines: p.lines, spans: p.spans, explains: p.explains}
	if p.review != nil {
		c.source.review = p.review
		c.source.renewal = true // A review reads no certificates, key sets or password files either.
		faults.review = p.review
	}
	d := &decoder{env: p.env, source: c.source, faults: faults, expanded: c.source.expanded}
	d.value(root, reflect.ValueOf(&c).Elem(), nil)
	c.source.auto = d.auto
	c.given = givenKeys(root, d.auto)
	if c.Node.Name == "" && p.review == nil {
		c.Node.Name, _ = os.Hostname()
	}
	c.HasGeneratedRoutes = p.hasGeneratedRoutes
	c.placeDataDir(p.dataHome)
	k := check(&c, root, faults)
	expandAddressLists(&c, root, faults)
	isKnownToRun := p.previous != nil || p.hasRun
	if faults.err() == nil && !isKnownToRun {
		k.checkSafety()
	}
	if faults.err() != nil {
		faults.hideSecrets(c.Secrets().Hider(&c))
		return nil, faults
	}
	return &c, faults
}

// rebuild uses p to build c again, from the same files, variables and overrides.
func (c *Config) rebuild(p *parser) (*Config, error) {
	s := c.source
	p.path = s.dir
	p.name = s.name
	p.dataHome = s.dataHome
	p.env = s.env
	p.inputs = s.inputs.clone()
	p.hasGeneratedRoutes = c.HasGeneratedRoutes
	if err := p.read(s.text); err != nil {
		return nil, err
	}
	built, faults := p.build(s.overrides)
	if built == nil {
		return nil, faults.err()
	}
	built.source.ignored = s.ignored
	return built, nil
}

// check records every fault of c that decoding could not see. It is silent about paths that have a fault already.
func check(c *Config, root *yaml.Node, faults *faultList) *checker {
	k := &checker{c: c, root: root, faults: faults, known: &known{}, addressFiles: c.source.addressFiles}
	k.auto = c.source.auto
	c.known = k.known
	for i := range c.Routes {
		if own := c.source.ownKeys[i]; own != nil {
			c.dropUnusedSettings(&c.Routes[i], own)
		}
	}
	k.pools = namesOf(c.Pools, func(p *Pool) string { return p.Name })
	k.known.setRoutes(c.Routes)
	k.known.prices = c.findTokenPrices()
	k.readOTelEnvironment()
	k.findFiles()
	k.defaultScope()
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
	k.checkAccessLog(&c.Telemetry.AccessLog)
	k.checkListeners()
	k.checkEvents()
	k.checkAlerts()
	k.checkTLS()
	k.checkBackpressure()
	k.checkErrorPages(c.ErrorPages, "error_pages")
	for i := range c.Pools {
		k.checkPool(&c.Pools[i], fmt.Sprintf("pools[%d]", i))
	}
	k.checkNames("pools", len(c.Pools), func(i int) string { return c.Pools[i].Name })
	for i := range c.Routes {
		r := &c.Routes[i]
		path := fmt.Sprintf("routes[%d]", i)
		k.checkRoute(r, path)
		k.checkRanges(path, r.Allow, r.Deny)
	}
	k.checkNames("routes", len(c.Routes), func(i int) string { return c.Routes[i].Name })
	k.checkBorrowedGuards()
	k.checkServiceCalls()
	k.noteDefaults()
	k.stretchTimeouts()
	k.stretchShutdown()
	k.checkShaping()
	k.checkSwitches()
	k.checkPolicies()
	k.checkPlans()
	k.checkRLS()
	k.checkGuards()
	k.noteOmissions()
	k.implyRequestLimits()
	return k
}
