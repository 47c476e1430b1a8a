package config

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/config/internal/exposure"
	"weir/config/internal/fileglob"
	"weir/config/internal/routeset"
	"weir/gateway/route"
	"weir/internal/files/filewatch"
	"weir/internal/match/routing"
)

// Load reads the file at path, without overrides. env resolves ${NAME}. The error is [Faults].
//
// Deprecated: Use [Source.Load], or [Parse] for another environment than that of the process.
func Load(path string, env func(string) (string, bool)) (*Config, error) {
	data, problem := readBounded(path, maxFile)
	if problem != "" {
		return nil, Faults{{File: path, Line: 1, Col: 1, Message: problem}}
	}
	return Parse(path, data, env)
}

// MarshalYAML writes what MarshalJSON does, as YAML.
//
// Deprecated: Use [Config.MarshalJSON]. JSON is valid YAML.
func (c *Config) MarshalYAML() (any, error) {
	text, err := c.MarshalJSON()
	if err != nil {
		return nil, err
	}
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	return withoutStyle(document.Content[0]), nil
}

// withoutStyle drops JSON's braces and quotes. The encoder quotes the strings that need it.
func withoutStyle(n *yaml.Node) *yaml.Node {
	n.Style = 0
	for _, child := range n.Content {
		withoutStyle(child)
	}
	return n
}

// MarshalJSON writes String.
//
// Deprecated: Use [Secret.MarshalText], which encoding/json calls.
func (s Secret) MarshalJSON() ([]byte, error) { return json.Marshal(s.String()) }

// MarshalYAML writes String.
//
// Deprecated: Use [Secret.MarshalText], which the YAML encoder calls.
func (s Secret) MarshalYAML() (any, error) { return s.String(), nil }

// Watch calls changed, in this goroutine, whenever the file changes, until ctx ends. known is the file's os.Stat from
// before it was last read. A change of content, identity or time is reported once it has settled, also behind a swapped
// link and on a file system without notifications. A removed file is reported when it returns.
//
// Deprecated: It does not watch included files. Watch [Inputs.Paths] as well as the file.
func Watch(ctx context.Context, path string, known os.FileInfo, changed func()) {
	filewatch.New(path).Run(ctx, func() {
		now, err := os.Stat(path)
		unchanged := filewatch.SameFile(known, now)
		known = nil // only the first report can be without a change
		if err == nil && !unchanged {
			changed()
		}
	})
}

// NeighborRules returns the neighbors that decide whether judge: new_path refuses a request, and for each a rule that matches
// rewritten requests. routes and rules are those of the whole configuration.
//
// Deprecated: The gateway compiles these rules itself.
func NeighborRules(neighbors []Neighbor, routes []Route, rules []route.Rule) (deciding []Neighbor, own []route.Rule) {
	for _, n := range neighbors {
		if rule, ok := routing.Neighbor(n).Rule(rules[n.Route], routes[n.Route].Rewrite.ChangesPath()); ok {
			deciding = append(deciding, n)
			own = append(own, rule)
		}
	}
	return deciding, own
}

// OpenedSince returns the guards and limits that previous had, and that c lacks. suspect has those that open a route because its
// file has gone or is empty. Both are empty unless previous has included files, address lists or shared settings.
// Neither Config may have stored changes.
//
// Deprecated: Use [Config.ExposedSince].
func (c *Config) OpenedSince(previous *Config) (all, suspect Faults) {
	if !previous.isComposed() {
		return nil, nil
	}
	e := newEdit(previous, c)
	e.findAll(previous.source.retired)
	return faultsOf(e.withoutSecrets(e.all)), faultsOf(e.withoutSecrets(e.vanished))
}

// PagesAddedSince returns the names of the maintenance pages that previous doesn't have. They include the routes that have
// stopped forwarding, and now answer with a 5xx status.
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) PagesAddedSince(previous *Config) (names []string) {
	routes := c.routeSet()
	for i := range routes.Routes {
		r := &routes.Routes[i]
		isPage := routes.IsMaintenancePage(r)
		if !isPage && !r.ReportsAnOutage() {
			continue
		}
		var wasPage, hasForwarded bool
		if at := slices.IndexFunc(previous.Routes, func(was Route) bool { return was.Name == r.Name }); at >= 0 {
			was := &previous.routeSet().Routes[at]
			wasPage = was.OnlyRefuses() || previous.routeSet().IsMaintenancePage(was)
			hasForwarded = was.LetsThrough()
		}
		if isPage && !wasPage || hasForwarded {
			names = append(names, r.Name)
		}
	}
	return names
}

// RecordRetiredServers adds to c's list of the pools and servers that protected routes have left, in previous or before it.
// [Config.OpenedSince] then reports a later route that reaches their paths there. It must not run during a comparison of c.
// Neither Config may have stored changes.
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) RecordRetiredServers(previous *Config) {
	if previous.isComposed() {
		routes := c.routeSet()
		left := exposure.RetirementsOf(previous.routeSet(), routes)
		older := exposure.WithNewServers(routes, previous.source.retired)
		c.source.retired = exposure.StillRetired(routes, slices.Concat(c.source.retired, left, older))
	}
}

// RestoreRetiredServers is [Config.RecordRetiredServers] for a copy from [Config.SaveFiles] that matches c's files or cannot
// be loaded. It ignores a copy that is damaged or belongs to another main file.
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) RestoreRetiredServers(data []byte) {
	if saved, err := decodeSaved(data, c.Inputs()); err == nil && saved.Main == c.Inputs().main {
		older := exposure.WithNewServers(c.routeSet(), saved.Retired)
		c.source.retired = exposure.StillRetired(c.routeSet(), slices.Concat(c.source.retired, older))
	}
}

// NeedsHistory reports whether c has include patterns, address lists or shared settings, so that later edits are compared with it.
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) NeedsHistory() bool { return c.isComposed() || c.Inputs().HasIncludes() }

// SaveFiles returns a JSON copy of c's files, or nil unless [Config.NeedsHistory] is true.
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) SaveFiles() []byte {
	return c.saveFilesWith(history{Retired: c.source.retired, IsFromPeer: c.source.isFromPeer})
}

// AdoptSaved turns another gateway's copy from [Config.SaveFiles] into one of c's main file, whatever its name is there.
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) AdoptSaved(data []byte) ([]byte, error) {
	var saved savedInputs
	if err := json.Unmarshal(data, &saved); err != nil {
		return nil, err
	}
	saved.respell(c.Inputs().clone())
	saved.AbsMain, _ = filepath.Abs(saved.Main) // After an error, only the same spelling matches.
	saved.IsFromPeer = true
	return json.Marshal(saved)
}

// IsFromPeer reports whether c was built from the result of [Config.AdoptSaved], so that its files were never on this gateway.
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) IsFromPeer() bool { return c.source.isFromPeer }

// FromSaved builds the configuration in a copy from [Config.SaveFiles], with c's overrides, and with c's variables where the
// copy has none. The result is only for comparisons, because it may lack credentials. It is c if nothing has changed, or if the copy
// belongs to another main file.
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) FromSaved(data []byte) (*Config, error) {
	saved, err := decodeSaved(data, c.Inputs())
	if err != nil {
		return nil, err
	}
	if saved.Main != c.Inputs().main || bytes.Equal(data, c.saveFilesWith(saved.history)) {
		return c, nil
	}
	inputs := newInputs(saved.Main)
	maps.Copy(inputs.lists, saved.Lists)
	for pattern, files := range saved.Matches {
		inputs.searches[pattern] = fileglob.Result{Files: files}
	}
	for path, text := range saved.Files {
		inputs.files[path] = inputFile{text: text}
	}
	previous, err := c.rebuild(&parser{env: c.variablesFor(&saved), ignoredKeys: uncomparedKeys, hasRun: true}, saved.Text, inputs)
	if len(inputs.searches) != len(saved.Matches) || len(inputs.lists) != len(saved.Lists) {
		return nil, errors.New("a variable in an include pattern or in the path of an address list has changed")
	}
	if err != nil {
		return nil, err
	}
	previous.source.retired = saved.Retired
	previous.source.isFromPeer = saved.IsFromPeer
	return previous, nil
}

const fileCut = "is truncated"

func isTruncated(was, now []byte) bool {
	rest, isPrefix := bytes.CutPrefix(was, now)
	return isPrefix && len(bytes.TrimSpace(rest)) > 0
}

// GuardsLostSince lists the guarded routes in a copy that c has lost or weakened through a deleted or truncated file.
// It is less precise than [Config.OpenedSince], but also works if [Config.FromSaved] fails.
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) GuardsLostSince(data []byte) Faults {
	saved, err := decodeSaved(data, c.Inputs())
	if err != nil {
		return nil //nolint:nilerr // FromSaved reports a copy that can't be decoded.
	}
	e := &edit{damage: map[string]string{}}
	inputs := c.Inputs().clone()
	for path, text := range saved.Files {
		if now := inputs.read(path); now.problem != "" {
			e.damage[path] = fileGone
		} else if isTruncated(text, now.text) {
			e.damage[path] = fileCut
		}
	}
	current := c.routeSet().ByName()
	for _, was := range saved.Guarded {
		i, exists := current[was.Name]
		isKept := exists && (c.Routes[i].OnlyRefuses() || c.guardHash(&c.Routes[i]) == was.Guards)
		if e.damage[was.File] != "" && !isKept {
			message := "requests for the route " + was.Name + " may pass without the original access controls"
			e.add(Exposure{}, was.File, message)
		}
	}
	return faultsOf(e.all)
}

// VanishedSince returns an opaque ID for each guarded route that c has lost through a deleted or truncated file, and for
// each new maintenance page, which may have replaced some. Even if nothing serves such a route's requests now, a later
// configuration may expose them.
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) VanishedSince(previous *Config) (ids []string) {
	ids = c.PagesAddedSince(previous)
	damage := c.Inputs().damageSince(previous.Inputs())
	if len(damage) == 0 {
		return ids
	}
	routes := c.routeSet()
	current := routes.ByName()
	byMatch := map[string]*routeset.Route{}
	for j := range slices.Backward(routes.Routes) {
		byMatch[exposure.MatchKey(&routes.Routes[j].Match)] = &routes.Routes[j]
	}
	for i := range previous.Routes {
		was := &previous.routeSet().Routes[i]
		file, _ := previous.source.fileOf("routes", i)
		if _, exists := current[was.Name]; exists || damage[file] == "" {
			continue
		}
		if r := byMatch[exposure.MatchKey(&was.Match)]; r != nil && r.OnlyRefuses() == was.OnlyRefuses() && r.HasGuardsOf(was) {
			// It was renamed.
			continue
		}
		if hash := previous.guardHash(&previous.Routes[i]); hash != "" {
			ids = append(ids, was.Name+" "+previous.Routes[i].Pool+" "+hash)
		}
	}
	return ids
}

// Repaired builds c again, taking only the deleted and truncated files from a copy made by [Config.SaveFiles].
//
// Deprecated: weir keeps no copies of its files. Use [Config.ExposedSince] to compare two configurations.
func (c *Config) Repaired(data []byte) (*Config, error) {
	saved, err := decodeSaved(data, c.Inputs())
	if err != nil {
		return nil, err
	}
	inputs := c.Inputs().clone()
	inputs.lists = map[string]string{}
	isAllowList := map[string]bool{} // Restoring the end of one would let removed addresses in again.
	for written, path := range saved.Lists {
		inputs.lists[written] = path
		isAllowList[path] = !saved.Denies[path]
	}
	maps.Copy(inputs.lists, c.Inputs().lists)

	deleted := map[string]bool{}
	for path, text := range saved.Files {
		now := inputs.read(path)
		deleted[path] = now.problem != "" && !c.Inputs().hasText(text) // Otherwise it was only renamed.
		if now.problem != "" || isTruncated(text, now.text) && !isAllowList[path] {
			inputs.files[path] = inputFile{text: text}
		}
	}
	for pattern, found := range inputs.searches {
		missing := slices.DeleteFunc(saved.Matches[pattern], func(path string) bool { return !deleted[path] })
		found.Files = slices.Concat(found.Files, missing)
		slices.SortFunc(found.Files, func(a, b string) int { // Patterns match directory by directory.
			return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/"))
		})
		inputs.searches[pattern] = found
	}
	return c.rebuild(&parser{hasRun: true}, c.source.text, inputs)
}

// CredentialDimensions names the dimensions that are secret, and the key of a check, which may be one.
//
// Deprecated: Use [Config.Secrets].
func (c *Config) CredentialDimensions() []string {
	return slices.Compact(slices.Sorted(slices.Values(append(c.Secrets().dimensions, keyDimension))))
}
