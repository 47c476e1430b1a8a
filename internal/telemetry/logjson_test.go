package telemetry

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestOnlyTheTextLogExpandsJSON(t *testing.T) {
	const data = `{"limit":12345678901,"key":"a b\n","by":{"pool":"api"},"diff":[{"new":true,"old":null}]}`
	for format, want := range map[string]string{
		"text": `msg=event data.by.pool=api data.diff.0.new=true data.key="a b\n" data.limit=12345678901` + "\n",
		"json": `"data":` + data + "}\n",
	} {
		var out strings.Builder
		log, _ := NewLogger("info", format, &out)
		log.Info("event", "data", json.RawMessage(data))
		if !strings.HasSuffix(out.String(), want) {
			t.Errorf("%s: got %q, want it to end in %q", format, out.String(), want)
		}
	}
}
