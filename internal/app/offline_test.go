package app

import (
	"os"
	"testing"

	"weir/gateway/explain"
	"weir/internal/config"
)

func TestAFileExplainsNoEndpointAsHealthy(t *testing.T) {
	conf, err := config.Parse("config.yaml", []byte(`
listeners: [{name: web, address: ":8000"}]
pools: [{name: api, endpoints: [{address: "127.0.0.1:1"}]}]
routes: [{name: api, pool: api}]
`), os.LookupEnv)
	if err != nil {
		t.Fatal(err)
	}
	e, err := Explain(conf, explain.Question{URL: "/"})
	if err != nil {
		t.Fatal(err)
	}
	if got := e.Pools[0].Endpoints[0]; got.State != "not probed" || got.Verdict != "not probed" {
		t.Errorf("got %+v, want the state and verdict \"not probed\"", got)
	}
}
