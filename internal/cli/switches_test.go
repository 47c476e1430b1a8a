package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestSwitchesSetMeetsAnotherChange(t *testing.T) {
	admin, asked := script(t, map[string][]string{
		"GET /api/v1/switches/a": {`200 {"name":"a"}`},
		"PUT /api/v1/switches/a": {`412 {"detail":"changed meanwhile"}`},
	})
	_, err := weir("switches", "set", "a", "off", "--admin", admin)
	if !strings.Contains(fmt.Sprint(err), "changed meanwhile") || len(*asked) != 2 || (*asked)[1] != `PUT /api/v1/switches/a "e"` {
		t.Errorf("%v after %q", err, *asked)
	}
}
