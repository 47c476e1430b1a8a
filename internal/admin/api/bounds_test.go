package api

import (
	"strings"
	"testing"
)

func TestCheckValues(t *testing.T) {
	list := func(n int) string { return "[" + strings.Repeat("{},", n-1) + "{}]" }
	for name, c := range map[string]struct{ body, want string }{
		"the most items":    {list(maxItems), ""},
		"one more":          {list(maxItems + 1), "1000000 list items"},
		"lists together":    {"[" + list(maxItems/2) + "," + list(maxItems/2) + "]", "1000000 list items"},
		"commas in strings": {`["\"` + strings.Repeat(",", maxItems) + `"]`, ""},
		"after a backslash": {`["\\",` + list(maxItems) + "]", "1000000 list items"},
		"keys":              {"{" + strings.Repeat(`"a":1,`, maxMembers) + `"a":1}`, "100000 keys"},
		"depth":             {strings.Repeat(`{"a":`, maxNesting+1), "10000 nesting levels"},
		"no JSON":           {`]},"`, ""},
	} {
		err := checkValues([]byte(c.body))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestBackupIsNotRefusedForItsEntries(t *testing.T) {
	const shortest = `{"key":"k","value":"v","revision":1,"created":1}`
	if err := checkValues([]byte("[" + strings.Repeat(shortest+",", maxItems) + shortest + "]")); err != nil {
		t.Error(err)
	}
	if !RestoreStore.Slow || RestoreStore.MaxBody < MaxSlowResponse {
		t.Error("a restore has less time or room than a backup")
	}
}
