package tests

import (
	"strings"
	"testing"
	"time"
)

func TestCommandsOverTLS(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("admin", "admin.test")
	config := base + `
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: a}}]
`
	w := startWeir(t, config, nil)
	w.writeConfig(strings.Replace(config, `"@admin"`, `"@secure", cert: `+cert+`, key: `+key, 1))
	eventually(t, 10*time.Second, "reload", func() bool { return strings.Contains(w.log.String(), "reloaded") })

	term := terminal{t: t, dir: w.dir}
	admin := " --admin https://" + w.addr("secure")
	name := " --server-name admin.test"
	trust := " --cacert " + ca.file
	term.run("weir policies ls"+admin+name, 1, "--cacert")
	term.run("weir status"+admin+trust, 1, "--server-name")
	term.run("weir status"+admin+trust+name, 0, "All is well")
	term.run("weir policies ls"+admin+trust+name+" --cert "+cert+" --key "+key, 0, "ALGORITHM")
	term.run("WEIR_CACERT="+ca.file+" WEIR_SERVER_NAME=admin.test weir check --key k"+admin, 0, "allowed")
}
