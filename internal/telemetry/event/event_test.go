package event

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

func TestFilter(t *testing.T) {
	for pattern, want := range map[string][]string{
		"*": types, "Breaker.*": {BreakerOpened, BreakerClosed}, "limit.reached": {LimitReached}, UsageMinute: {UsageMinute},
		"limit": nil, "": nil, "[": nil,
	} {
		f := Filter{pattern}
		got := slices.DeleteFunc(slices.Clone(types), func(name string) bool { return !f.Match(name) })
		if err := f.Check(); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%q selects %v with error %v, want %v", pattern, got, err, want)
		}
	}
}

func TestJSONAndParse(t *testing.T) {
	e := Event{Subject: `,"data":null}`, Key: `\,`, Data: []byte(`{"a":1,"data":{}}`)}
	want, _ := json.Marshal(e)
	if got, err := Parse(want); err != nil || !reflect.DeepEqual(got, e) || !slices.Equal(e.JSON(), want) {
		t.Errorf("wrote %s, and read %+v, %v", e.JSON(), got, err)
	}
	if _, err := Parse([]byte(`{"id":"1"}`)); err == nil {
		t.Error("an event without data was accepted")
	}
}
