package config

import (
	"reflect"
	"strings"
)

// Substitution is a text that variables have put into a configuration.
type Substitution struct {
	Value   string
	Written string // what stands for it in the file, such as ${NAME}
}

// Substitutions returns what variables have put into the texts below some top-level keys: the value of each variable, and each
// text that has one. It leaves out numbers, and values of the type [Secret], which nothing shows.
func (c *Config) Substitutions(keys ...string) (all []Substitution) {
	if c.source == nil {
		return nil
	}
	for _, key := range keys {
		all = append(all, c.source.substitutions[key]...)
	}
	return all
}

// noteVariables records the substitutions by which written became text, a value of type t.
func (d *decoder) noteVariables(t reflect.Type, written, text string) {
	if d.source == nil || t == secretType || t.Kind() != reflect.String {
		return
	}
	d.source.substitutions[d.path[0]] = append(d.source.substitutions[d.path[0]], substitutionsIn(written, text, d.env)...)
}

func substitutionsIn(written, text string, env func(string) (string, bool)) []Substitution {
	var found []Substitution
	for _, m := range variable.FindAllStringSubmatch(written, -1) {
		value, _ := env(m[1])
		if value == "" {
			value = strings.TrimPrefix(m[2], ":-")
		}
		found = append(found, Substitution{Value: value, Written: "${" + m[1] + "}"})
	}
	if found == nil {
		return nil
	}
	if withoutDefaults := variable.ReplaceAllString(written, "$${$1}"); withoutDefaults != found[0].Written {
		found = append(found, Substitution{Value: text, Written: withoutDefaults})
	}
	return found
}
