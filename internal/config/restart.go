package config

import (
	"fmt"
	"reflect"
)

// NeedsRestart returns an error if c differs from the configuration that the gateway started with in a key that is tagged
// restart:"true". Keys whose rule depends on other values, such as cluster.key, are checked by their component.
func (c *Config) NeedsRestart(started *Config) error {
	if key := restartKey(reflect.ValueOf(started).Elem(), reflect.ValueOf(c).Elem()); key != "" {
		return c.RestartError(key)
	}
	return nil
}

// RestartError says that a key can't change while the gateway runs.
func (c *Config) RestartError(key string) error {
	return fmt.Errorf("%s: %s cannot change while the gateway is running: restart it", c.Where(key), key)
}

// RestartKeys returns the keys that [Config.NeedsRestart] compares, such as usage.timezone.
func RestartKeys() []string { return restartKeysIn(reflect.TypeFor[Config](), "") }

func restartKeysIn(t reflect.Type, path string) (keys []string) {
	for _, f := range layoutOf(t).fields {
		if f.restart {
			keys = append(keys, under(path, f.key))
		} else if isKeys(f.typ) {
			keys = append(keys, restartKeysIn(f.typ, under(path, f.key))...)
		}
	}
	return keys
}

// restartKey returns the path of the first tagged key in which two sections differ, or "".
func restartKey(was, now reflect.Value) string {
	for _, f := range layoutOf(was.Type()).fields {
		a, b := was.Field(f.index), now.Field(f.index)
		switch {
		case f.restart && !reflect.DeepEqual(a.Interface(), b.Interface()):
			return f.key
		case f.typ.Kind() == reflect.Struct:
			if key := restartKey(a, b); key != "" {
				return f.key + "." + key
			}
		}
	}
	return ""
}
