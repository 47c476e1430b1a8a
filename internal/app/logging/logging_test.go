package logging

import (
	"testing"

	"weir/internal/config"
)

func TestHashedParametersAreRedacted(t *testing.T) {
	conf := &config.Config{Usage: config.Usage{Hash: []string{"mail"}},
		Dimensions: []config.Dimension{{Name: "mail", From: "query:m"}, {Name: "page", From: "query:p"}}}
	if got := accessOptions(conf, nil).SecretQuery; len(got) != 1 || got[0] != "m" {
		t.Error(got)
	}
}
