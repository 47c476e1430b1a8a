package parameters

import (
	"errors"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// parse reads a mapping in YAML 1.2, where on and off are words. If keepSpelling is set, it reads fractions as text too.
func parse(text string, keepSpelling bool) (map[string]any, error) {
	var root yaml.Node
	if err := yaml.Unmarshal([]byte(text), &root); err != nil {
		return nil, err
	}
	retagAsText(&root, keepSpelling)
	var value any
	if err := root.Decode(&value); err != nil {
		return nil, err
	}
	values, isMapping := value.(map[string]any)
	if value != nil && !isMapping {
		return nil, errors.New("expected a mapping of keys to values")
	}
	if !hasOnlyTextKeys(value) {
		return nil, errors.New("a key must be plain text")
	}
	return values, nil
}

var plainInteger = regexp.MustCompile(`^(0|-?[1-9][0-9]{0,17})$`)

// retagAsText marks the scalars that would not survive as JSON: keys, dates, and numbers that JSON spells differently.
func retagAsText(n *yaml.Node, keepSpelling bool) {
	for i, child := range n.Content {
		isKey := n.Kind == yaml.MappingNode && i%2 == 0 && child.Tag != "!!merge"
		isNumber := child.Tag == "!!int" || child.Tag == "!!float"
		isRespelled := child.Tag == "!!timestamp" || keepSpelling && isNumber && !plainInteger.MatchString(child.Value)
		if child.Kind == yaml.ScalarNode && (isKey || isRespelled) {
			child.Tag = "!!str"
		}
		retagAsText(child, keepSpelling)
	}
}

// hasOnlyTextKeys reports whether JSON can hold the mappings in a value. An alias can still make a number a key.
func hasOnlyTextKeys(value any) bool {
	isValid := true
	switch value := value.(type) {
	case map[any]any:
		return false
	case map[string]any:
		for _, inner := range value {
			isValid = isValid && hasOnlyTextKeys(inner)
		}
	case []any:
		for _, inner := range value {
			isValid = isValid && hasOnlyTextKeys(inner)
		}
	}
	return isValid
}

// Merge writes the values of from into to, and shares no mapping between them. A null removes a key that to has. Any other
// null stays, so that weir can refuse a guard without a value.
func Merge(to, from map[string]any) {
	for key, value := range from {
		inner, isMapping := value.(map[string]any)
		switch {
		case isMapping:
			target, exists := to[key].(map[string]any)
			if !exists {
				target = map[string]any{}
				to[key] = target
			}
			Merge(target, inner)
		case value == nil && to[key] != nil:
			delete(to, key)
		default:
			to[key] = value
		}
	}
}

// Lookup returns the value at a path such as cluster.join, or nil.
func Lookup(values map[string]any, path string) any {
	key, rest, isNested := strings.Cut(path, ".")
	if !isNested {
		return values[key]
	}
	inner, _ := values[key].(map[string]any)
	return Lookup(inner, rest)
}
