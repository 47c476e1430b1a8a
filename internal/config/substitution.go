package config

import (
	"reflect"
	"regexp"
	"slices"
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

// messagePosition matches a line and column, a line number in a sentence, or an index in the path of a key.
var messagePosition = regexp.MustCompile(`:\d+:\d+: |\bline \d+\b|[a-z]\[\d+\]`)

// minHiddenInWord is the length from which a value is also hidden inside a longer word.
const minHiddenInWord = 4

// HideVariables replaces the values of variables with ${NAME} in the error message of a failed reload. It covers the
// variables of c and of the failed load. It compares single words, because a message may quote only part of a value.
// It keeps the positions that weir has added, even if a variable has the same number.
func (c *Config) HideVariables(message string, failed *Inputs) string {
	texts := c.inputTexts(failed)
	values := variableWords(texts, c.source.env)
	positions := ownPositions(message, texts, c.source.env)
	var shown strings.Builder
	end := 0
	for _, at := range messageWord.FindAllStringIndex(message, -1) {
		if slices.ContainsFunc(positions, func(p []int) bool { return p[0] <= at[0] && at[1] <= p[1] }) {
			continue
		}
		shown.WriteString(message[end:at[0]])
		shown.WriteString(hideWord(message[at[0]:at[1]], values))
		end = at[1]
	}
	return shown.String() + message[end:]
}

// hideWord returns the variable that a word of a message may come from, or else the word.
func hideWord(original string, values []Substitution) string {
	word, isShortened := strings.CutSuffix(strings.ToLower(original), "...")
	for _, s := range values {
		isInside := len(s.Value) >= minHiddenInWord && strings.Contains(word, s.Value)
		isStart := isShortened && strings.HasPrefix(s.Value, word)
		if word == s.Value || isInside || isStart {
			return s.Written
		}
	}
	return original
}

// inputTexts returns the files and overrides of c, and the files of another load.
func (c *Config) inputTexts(other *Inputs) []string {
	texts := []string{string(other.mainText), string(c.source.text)}
	for _, inputs := range []*Inputs{other, c.Inputs()} {
		for _, f := range inputs.files {
			texts = append(texts, string(f.text))
		}
	}
	for _, o := range c.source.overrides {
		texts = append(texts, o.text)
	}
	return texts
}

// messageForms returns a value in lowercase, both plain and as a message quotes it.
func messageForms(value string) string { return strings.ToLower(value + " " + strconv.Quote(value)) }

// variableWords returns the lowercase words in the values of all variables that the texts refer to.
func variableWords(texts []string, env func(string) (string, bool)) (words []Substitution) {
	for _, text := range texts {
		for _, s := range substitutionsIn(text, "", env) {
			for _, word := range messageWord.FindAllString(messageForms(s.Value), -1) {
				words = append(words, Substitution{Value: strings.TrimSuffix(word, "..."), Written: s.Written})
			}
		}
	}
	return words
}

// ownPositions returns the byte ranges of the positions in a message. It leaves out those that the message may have
// quoted from the texts, with their variables expanded.
func ownPositions(message string, texts []string, env func(string) (string, bool)) [][]int {
	expanded := variable.ReplaceAllStringFunc(strings.Join(texts, "\n"), func(reference string) string {
		return substitutionsIn(reference, "", env)[0].Value
	})
	quotable := strings.Join(strings.Fields(messageForms(expanded)), " ") // A fault's message has single spaces too.
	return slices.DeleteFunc(messagePosition.FindAllStringIndex(message, -1), func(at []int) bool {
		return strings.Contains(quotable, strings.TrimSuffix(message[at[0]:at[1]], ": "))
	})
}
