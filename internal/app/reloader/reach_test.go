package reloader

import (
	"context"
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/control"
)

func TestChangeThatOtherGatewaysLackIsWarnedOf(t *testing.T) {
	const (
		cluster   = "cluster: {enabled: true, bind: \"127.0.0.1:7946\"}\n"
		shared    = cluster + "control: {members: [here]}\n"
		active    = `{"history":[{}]}`
		suspended = `{"suspended":true,"history":[{}]}`
	)
	for _, c := range []struct{ file, query, key, value, want string }{
		{"", "", "customer/acme", suspended, ""},
		{cluster, "", "customer/acme", suspended, ""},
		{shared, "", "silence/1", "{}", ""},
		{shared, "", "customer/acme", suspended, "a different control store (there)"},
		{shared, "", "block/1", `{"dimension":"ip","value":"192.0.2.1"}`, "a different control store (there)"},
		{shared, "", "customer/acme", suspended, "did not answer (gone)"},
		{shared, "", "customer/acme", active, ""},
	} {
		f := start(t, openStore(t, nil), t.TempDir(), routes("a")+c.file)
		f.options.Separate = func(context.Context) (names, silent []string) {
			return []string{"there"}, []string{"gone"}
		}
		got := write(c.query, func(w *api.Write) error {
			return f.Annotate(w, "", "", func(*control.State) (map[string]string, error) { return map[string]string{c.key: c.value}, nil })
		}).Header().Get(api.WarningHeader)
		if !strings.Contains(got, c.want) || c.want == "" && strings.Contains(got, "gateways") {
			t.Errorf("%+v: the warning is %q", c, got)
		}
	}
}

func TestChangeOfPlanNamesSilentGateways(t *testing.T) {
	f := start(t, openStore(t, nil), t.TempDir(), routes("a")+"cluster: {enabled: true}\ncontrol: {postgres: 'postgres://127.0.0.1:1/weir'}\n")
	f.options.Separate = func(context.Context) (names, silent []string) { return nil, []string{"gone"} }
	for _, step := range []struct {
		plan  string
		warns bool
	}{{"gold", false}, {"free", true}} {
		values := map[string]string{"customer/acme": `{"history":[{"plan":"` + step.plan + `"}]}`}
		got := write("", func(w *api.Write) error {
			return f.Annotate(w, "", "", func(*control.State) (map[string]string, error) { return values, nil })
		}).Header().Get(api.WarningHeader)
		if strings.Contains(got, "did not answer (gone)") != step.warns {
			t.Errorf("%s: the warning is %q", step.plan, got)
		}
	}
}
