package config

import (
	"maps"
	"reflect"
	"strings"
	"testing"
)

func TestExpressionsHasEveryCELKey(t *testing.T) {
	p := Policy{Overrides: []Override{{When: "overrides[0].when"}}}
	want := map[string]string{"overrides[0].when": "overrides[0].when"}
	for _, f := range layoutOf(policyType).fields {
		if strings.Contains(f.doc, "CEL") && f.typ.Kind() == reflect.String {
			reflect.ValueOf(&p).Elem().Field(f.index).SetString(f.key)
			want[f.key] = f.key
		}
	}
	if got := maps.Collect(p.Expressions()); !maps.Equal(got, want) {
		t.Errorf("Expressions yields %v, but the reference describes %v as CEL", got, want)
	}
}
