package overlay

import (
	"fmt"
	"strings"
	"testing"

	"weir/internal/config"
)

func TestDiffOfLongAddressLists(t *testing.T) {
	var addresses []string
	for i := range 3 * longList {
		addresses = append(addresses, fmt.Sprintf("2001:db8::%d", i))
	}
	denying := func(list ...string) *config.Config {
		deny := `deny: ["` + strings.Join(list, `", "`) + `"]`
		text := "listeners: [{name: web, address: ':80', " + deny + "}]\nroutes: [{name: r, respond: {}, " + deny + "}]"
		conf, err := config.Parse("weir.yaml", []byte(text), nil)
		if err != nil {
			t.Fatal(err)
		}
		return conf
	}
	old := denying(addresses...)
	equal(t, DiffFiles(old, denying(addresses...)), "[]")
	equal(t, DiffFiles(old, denying(addresses[:299]...)), "[{listeners[0].deny[299] 2001:db8::299 <nil>} {routes.r.deny[299] 2001:db8::299 <nil>}]")
	addresses[150] = "10.0.0.1"
	equal(t, DiffFiles(old, denying(addresses...)), "[{listeners[0].deny[150] 2001:db8::150 10.0.0.1} {routes.r.deny[150] 2001:db8::150 10.0.0.1}]")
	equal(t, DiffFiles(old, denying("10.0.0.1"))[maxFileDiff].New, "additional differences are not listed")
	equal(t, len(*old.Listeners[0].Deny)+len(*old.Routes[0].Deny), "600")
}
