package request

import (
	"reflect"
	"testing"

	"weir/internal/config"
)

func TestMakeBlankForgetsTheRequest(t *testing.T) {
	rules, err := NewRules(new(config.Config), ClusterHasher(""), nil)
	if err != nil {
		t.Fatal(err)
	}
	r := Blank(rules, "POST", 1)
	r.AssumeHeaders(map[string]string{"host": "a.test"})
	r.SetDimension(rules.Key, "ann")
	r.Caller.Name = "acme"
	host := r.Host()

	r.MakeBlank(rules, "GET", 2)
	if !reflect.DeepEqual(r, Blank(rules, "GET", 2)) {
		t.Errorf("got %+v", r)
	}
	r.AssumeHeaders(map[string]string{"host": "B.test"})
	if host != "a.test" {
		t.Errorf("the earlier host became %s", host)
	}
}
