package config

import (
	"encoding/json"
	"maps"

	"weir/config/internal/fileglob"
)

// savedInputs is the stored form of Inputs. It has neither the main file's text, nor the values of variables and secret files.
type savedInputs struct {
	Main    string              `json:"main"`
	Matches map[string][]string `json:"matches"` // The keys are patterns.
	Files   map[string][]byte   `json:"files"`
	Lists   map[string]string   `json:"lists"`
}

// Save returns a copy of the files for [Config.BeforeDamage], or nil if the configuration includes none.
func (in *Inputs) Save() []byte {
	if len(in.searches) == 0 {
		return nil
	}
	saved := savedInputs{Main: in.main, Matches: map[string][]string{}, Files: map[string][]byte{}, Lists: in.lists}
	for pattern, found := range in.searches {
		saved.Matches[pattern] = found.Files
	}
	for path, f := range in.files {
		saved.Files[path] = f.text
	}
	data, _ := json.Marshal(saved) // Strings and bytes always encode.
	return data
}

// BeforeDamage builds c again with the files from [Inputs.Save], if one of them has gone or is cut short since.
// Otherwise it returns nil, as it does for the files of another main file.
func (c *Config) BeforeDamage(data []byte) (*Config, error) {
	var saved savedInputs
	if err := json.Unmarshal(data, &saved); err != nil {
		return nil, err
	}
	inputs := newInputs(saved.Main)
	maps.Copy(inputs.lists, saved.Lists)
	for pattern, files := range saved.Matches {
		inputs.searches[pattern] = fileglob.Result{Files: files}
	}
	for path, text := range saved.Files {
		inputs.files[path] = inputFile{text: text}
	}
	s := c.source
	if saved.Main != s.inputs.main || len(s.inputs.damageSince(inputs)) == 0 {
		return nil, nil
	}
	p := &parser{path: s.dir, name: s.name, env: s.env}
	p.inputs = inputs
	if err := p.read(s.text); err != nil {
		return nil, err
	}
	before, faults := p.build(s.overrides)
	if before == nil {
		return nil, faults.err()
	}
	before.source.ignored = s.ignored
	return before, nil
}
