package exposure

import (
	"fmt"
	"testing"

	"weir/config/internal/routeset"
)

func TestOnlyTheLatestRetirementsAreKept(t *testing.T) {
	admin := routeset.Route{Name: "admin", Pools: []string{"p"}, Allow: &[]string{"10.0.0.1"}}
	c := routeset.New([]routeset.Route{admin}, nil, map[string][]string{"p": nil})
	all := []Retirement{{Server: "pool p", Path: "/*"}}
	for n := range maxRetired + 1 {
		left := Retirement{Server: fmt.Sprint("10.0.0.1:", n), Path: "/*"}
		all = append(all, left, left)
	}
	if kept := StillRetired(c, all); len(kept) != maxRetired || kept[0].Server != "10.0.0.1:0" || kept[maxRetired-1].Server != "10.0.0.1:9999" {
		t.Errorf("kept %d, from %v to %v", len(kept), kept[0], kept[len(kept)-1])
	}
}
