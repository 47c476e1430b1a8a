package config

import (
	"reflect"
	"regexp"
	"strconv"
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

// messageWord matches a word, host name or number, and the dots that mark it as shortened.
var messageWord = regexp.MustCompile(`[\pL\pN]+(?:[._-][\pL\pN]+)*(?:\.\.\.)?`)

// minHiddenInWord is the length from which a value is also hidden inside a longer word.
const minHiddenInWord = 4

// HideVariables replaces the values of variables with ${NAME} in the error message of a failed reload. It covers the
// variables of c and of the failed load. It compares single words, because a message may quote only part of a value.
func (c *Config) HideVariables(message string, failed *Inputs) string {
	words := c.variableWords(failed)
	return messageWord.ReplaceAllStringFunc(message, func(original string) string {
		word, isShortened := strings.CutSuffix(strings.ToLower(original), "...")
		for _, s := range words {
			isInside := len(s.Value) >= minHiddenInWord && strings.Contains(word, s.Value)
			isStart := isShortened && strings.HasPrefix(s.Value, word)
			if word == s.Value || isInside || isStart {
				return s.Written
			}
		}
		return original
	})
}

// variableWords returns the lowercase words in the values of all variables that c or another load refers to.
func (c *Config) variableWords(other *Inputs) (words []Substitution) {
	add := func(text string) {
		for _, s := range substitutionsIn(text, "", c.source.env) {
			forms := strings.ToLower(s.Value + " " + strconv.Quote(s.Value))
			for _, word := range messageWord.FindAllString(forms, -1) {
				words = append(words, Substitution{Value: strings.TrimSuffix(word, "..."), Written: s.Written})
			}
		}
	}
	add(string(other.mainText))
	add(string(c.source.text))
	for _, inputs := range []*Inputs{other, c.Inputs()} {
		for _, f := range inputs.files {
			add(string(f.text))
		}
	}
	for _, o := range c.source.overrides {
		add(o.text)
	}
	return words
}
