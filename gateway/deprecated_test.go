package gateway

import (
	"errors"
	"log/slog"
	"testing"

	"weir/store"
	"weir/telemetry"
)

func TestDeprecatedNamesKeepAQuota(t *testing.T) {
	const yaml = `
routes: [{name: all, respond: {body: ok}}]
policies: [{name: monthly, algorithm: quota, limit: 10, window: month, dimensions: [key]}]
dimensions: [{name: key, from: 'header:x-key'}]
`
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	for _, left := range []int64{7, 4} {
		g := New(Options{Hub: telemetry.NewHub(), Log: slog.New(slog.DiscardHandler)})
		t.Cleanup(g.Close)
		must(g.KeepQuotas(t.Context(), func() (QuotaStore, error) { return store.Open(dir) }))
		s, err := g.Compile(parse(t, yaml))
		must(err)
		_, err = g.LoadQuotas(t.Context(), s)
		must(err)
		g.Install(s)

		if answer := g.Check(s, CheckQuestion{Key: "acme", Tokens: 3}); !answer.Allowed {
			t.Errorf("the check was refused: %+v", answer)
		}
		usage, err := g.Usage(s, "acme")
		must(err)
		if got := usage.Policies[0].Remaining; got != left {
			t.Errorf("%d units are left, want %d", got, left)
		}
		if _, _, err := g.Reset(s, "nobody"); !errors.Is(err, ErrUnknown) {
			t.Errorf("reset of an unknown key: %v, want ErrUnknown", err)
		}
		must(g.ReleaseQuotas(t.Context()))
	}
}
