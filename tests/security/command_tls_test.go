package security

import (
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

func TestCommandsOverTLS(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("admin", "admin.test")
	config := harness.Base + `
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: a}}]
`
	w := harness.Start(t, config, nil)
	w.WriteConfig(strings.Replace(config, `"@admin"`, `"@secure", cert: `+cert+`, key: `+key, 1))
	harness.Eventually(t, 10*time.Second, "reload", func() bool { return strings.Contains(w.Log.String(), "reloaded") })

	term := harness.Terminal{T: t, Dir: w.Dir}
	admin := " --admin https://" + w.Addr("secure")
	name := " --server-name admin.test"
	trust := " --cacert " + ca.File
	term.Run("weir policies ls"+admin+name, 1, "--cacert")
	term.Run("weir status"+admin+trust, 1, "--server-name")
	term.Run("weir status"+admin+trust+name, 0, "All is well")
	term.Run("weir policies ls"+admin+trust+name+" --cert "+cert+" --key "+key, 0, "ALGORITHM")
	term.Run("WEIR_CACERT="+ca.File+" WEIR_SERVER_NAME=admin.test weir check --key k"+admin, 0, "allowed")
}
