package config

import "maps"

// addComposingKeys adds the keys that no struct has to the schema. They are gone before the decoder runs.
func addComposingKeys(root, defs schema) {
	names := func(doc string) schema {
		return schema{"type": []string{"string", "array"}, "items": schema{"type": "string"}, "minItems": 1, "description": doc}
	}
	route := defs["Route"].(schema)["properties"].(schema)
	shared := maps.Clone(route)
	delete(shared, "name")
	route[useKey] = names("names of the route_settings entries that apply to this route")

	top := root["properties"].(schema)
	top[includeKey] = names("files that add routes, pools, policies, plans and customers, such as teams/*.yaml")
	top[settingsKey] = schema{
		"type":                 []string{"object", "null"},
		"description":          "named groups of settings that routes can apply with the use key",
		"additionalProperties": schema{"type": "object", "properties": shared, "additionalProperties": false, "minProperties": 1},
	}
	root["patternProperties"] = schema{"^" + freePrefix: schema{}}
}
