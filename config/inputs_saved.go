package config

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"weir/config/internal/fileglob"
)

// savedInputs is the stored form of a configuration's files. It omits the values of secret files, and of all variables
// but those in [variableUses.compared].
type savedInputs struct {
	Main    string              `json:"main"`
	AbsMain string              `json:"abs_main"`
	Text    []byte              `json:"text"`
	Matches map[string][]string `json:"matches"` // The keys are patterns.
	Files   map[string][]byte   `json:"files"`
	Lists   map[string]string   `json:"lists"`
	Denies  map[string]bool     `json:"denies"`
	Guarded []savedRoute        `json:"guarded"`

	Variables map[string]string `json:"variables,omitempty"`

	history
}

// history is what a copy records about a configuration besides its files.
type history struct {
	Retired    []retirement `json:"retired,omitempty"`   // See [Config.RecordRetiredServers].
	IsFromPeer bool         `json:"from_peer,omitempty"` // See [Config.IsFromPeer].
}

// savedRoute describes a guarded route of an included file, in case the saved files can't be loaded later.
type savedRoute struct {
	Name   string `json:"name"`
	File   string `json:"file"`
	Guards string `json:"guard_hash"`
}

// guardHash identifies a route's access controls and match conditions, without secrets. It is empty for an unguarded route.
func (c *Config) guardHash(r *Route) string {
	if !r.IsGuarded() && r.Match.Listeners == nil {
		return ""
	}
	d := digester{written: c.source.written}
	for _, guard := range []any{r.Auth, r.Allow, r.Deny, &r.Match, r.OnlyRefuses()} {
		d.add(reflect.ValueOf(guard))
	}
	sum := sha256.Sum256(d.open)
	return hex.EncodeToString(sum[:])
}

// decodeSaved decodes a copy. If it belongs to the same main file as in, the result spells its paths as in does.
func decodeSaved(data []byte, in *Inputs) (saved savedInputs, err error) {
	if err := json.Unmarshal(data, &saved); err != nil {
		return saved, err
	}
	was, _ := os.Stat(saved.AbsMain) // SameFile is false for a missing file.
	now, _ := os.Stat(in.main)
	isAnotherRelease := filepath.Base(saved.Main) == filepath.Base(in.main)
	if saved.Main != in.main && (isAnotherRelease || os.SameFile(was, now)) {
		saved.respell(in.clone())
	}
	return saved, nil
}

// respell rewrites the paths that depend on the working directory or on the spelling of the main file's path.
func (s *savedInputs) respell(in *Inputs) {
	oldDir, _ := filepath.Split(s.Main)
	newDir, _ := filepath.Split(in.main)
	newPaths := map[string]string{}
	for pattern, files := range s.Matches {
		if filepath.IsAbs(pattern) {
			continue
		}
		for i, path := range files {
			files[i] = newDir + strings.TrimPrefix(path, oldDir)
			newPaths[path] = files[i]
		}
	}
	for written, path := range s.Lists {
		s.Lists[written] = in.findList(written)
		newPaths[path] = s.Lists[written]
	}
	for i, r := range s.Guarded {
		s.Guarded[i].File = cmp.Or(newPaths[r.File], r.File)
	}
	s.Main = in.main
	s.Files = withNewPaths(s.Files, newPaths)
	s.Denies = withNewPaths(s.Denies, newPaths)
}

func withNewPaths[V any](byPath map[string]V, newPaths map[string]string) map[string]V {
	renamed := make(map[string]V, len(byPath))
	for path, value := range byPath {
		renamed[cmp.Or(newPaths[path], path)] = value
	}
	return renamed
}

// AdoptSaved turns another gateway's copy from [Config.SaveFiles] into one of c's main file, whatever its name is there.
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
func (c *Config) IsFromPeer() bool { return c.source.isFromPeer }

// NeedsHistory reports whether c has include patterns, address lists or shared settings, so that later edits are compared with it.
func (c *Config) NeedsHistory() bool { return c.isComposed() || c.Inputs().HasIncludes() }

// SaveFiles returns a JSON copy of c's files, or nil unless [Config.NeedsHistory] is true.
func (c *Config) SaveFiles() []byte {
	return c.saveFilesWith(history{Retired: c.source.retired, IsFromPeer: c.source.isFromPeer})
}

func (c *Config) saveFilesWith(h history) []byte {
	if !c.NeedsHistory() {
		return nil
	}
	s := c.source
	saved := savedInputs{
		Main:    s.inputs.main,
		Text:    s.text,
		Matches: map[string][]string{},
		Files:   map[string][]byte{},
		Lists:   s.inputs.lists,
		Denies:  s.denyFiles,
		history: h,

		Variables: s.uses.compared,
	}
	saved.AbsMain, _ = filepath.Abs(saved.Main) // After an error, only the same spelling matches.
	for pattern, found := range s.inputs.searches {
		saved.Matches[pattern] = found.Files
	}
	for _, span := range s.spans {
		if f, isInput := s.inputs.files[span.name]; isInput {
			saved.Files[span.name] = f.text
		}
	}
	for i := range c.Routes {
		file, _ := s.fileOf("routes", i)
		if hash := c.guardHash(&c.Routes[i]); hash != "" && saved.Files[file] != nil {
			saved.Guarded = append(saved.Guarded, savedRoute{Name: c.Routes[i].Name, File: file, Guards: hash})
		}
	}
	data, _ := json.Marshal(saved) // Strings and bytes always encode.
	return data
}

// FromSaved builds the configuration in a copy from [Config.SaveFiles], with c's overrides, and with c's variables where the
// copy has none. The result is only for comparisons, because it may lack credentials. It is c if nothing has changed, or if the copy
// belongs to another main file.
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
	previous, err := c.rebuild(&parser{env: c.variablesFor(&saved), ignoredKeys: uncomparedKeys}, saved.Text, inputs)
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

// GuardsLostSince lists the guarded routes in a copy that c has lost or weakened through a deleted or truncated file.
// It is less precise than [Config.OpenedSince], but also works if [Config.FromSaved] fails.
func (c *Config) GuardsLostSince(data []byte) Faults {
	saved, err := decodeSaved(data, c.Inputs())
	if err != nil {
		return nil //nolint:nilerr // FromSaved reports a copy that can't be decoded.
	}
	o := &openings{damage: map[string]string{}}
	inputs := c.Inputs().clone()
	for path, text := range saved.Files {
		if now := inputs.read(path); now.problem != "" {
			o.damage[path] = fileGone
		} else if isTruncated(text, now.text) {
			o.damage[path] = fileCut
		}
	}
	current := routeIndexes(c)
	for _, was := range saved.Guarded {
		i, exists := current[was.Name]
		isKept := exists && (c.Routes[i].OnlyRefuses() || c.guardHash(&c.Routes[i]) == was.Guards)
		if o.damage[was.File] != "" && !isKept {
			message := "requests for the route " + was.Name + " may pass without the original access controls"
			o.add(&o.suspect, owner{"route", was.Name}, was.File, message)
		}
	}
	return faultsOf(o.suspect)
}

// VanishedSince returns an opaque ID for each guarded route that c has lost through a deleted or truncated file, and for
// each new maintenance page, which may have replaced some. Even if nothing serves such a route's requests now, a later
// configuration may expose them.
func (c *Config) VanishedSince(previous *Config) (ids []string) {
	ids = c.PagesAddedSince(previous)
	damage := c.Inputs().damageSince(previous.Inputs())
	if len(damage) == 0 {
		return ids
	}
	current := routeIndexes(c)
	byMatch := map[string]*Route{}
	for j := range slices.Backward(c.Routes) {
		byMatch[c.Routes[j].Match.key()] = &c.Routes[j]
	}
	for i := range previous.Routes {
		was := &previous.Routes[i]
		file, _ := previous.source.fileOf("routes", i)
		if _, exists := current[was.Name]; exists || damage[file] == "" {
			continue
		}
		if r := byMatch[was.Match.key()]; r != nil && r.OnlyRefuses() == was.OnlyRefuses() && r.hasGuardsOf(was) { // It was renamed.
			continue
		}
		if hash := previous.guardHash(was); hash != "" {
			ids = append(ids, was.Name+" "+was.Pool+" "+hash)
		}
	}
	return ids
}

// Repaired builds c again, taking only the deleted and truncated files from a copy made by [Config.SaveFiles].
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
	return c.rebuild(new(parser), c.source.text, inputs)
}

func (in *Inputs) hasText(text []byte) bool {
	for _, f := range in.files {
		if bytes.Equal(f.text, text) {
			return true
		}
	}
	return false
}

// rebuild uses p to build a configuration from the given files, with c's overrides. Unless p has variables, it gets c's.
func (c *Config) rebuild(p *parser, main []byte, inputs *Inputs) (*Config, error) {
	s := c.source
	p.path = s.dir
	p.name = s.name
	if p.env == nil {
		p.env = s.env
	}
	p.inputs = inputs
	if err := p.read(main); err != nil {
		return nil, err
	}
	built, faults := p.build(s.overrides)
	if built == nil {
		return nil, faults.err()
	}
	built.source.ignored = s.ignored
	return built, nil
}
