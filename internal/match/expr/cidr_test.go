package expr

import (
	"strings"
	"testing"
)

func TestCIDR(t *testing.T) {
	env, err := NewEnv(nil)
	if err != nil {
		t.Fatal(err)
	}
	for src, want := range map[string]bool{
		`cidr("10.1.2.3", "10.0.0.0/8")`:                 true,
		`cidr("::ffff:10.1.2.3", "10.0.0.0/8")`:          true,
		`cidr("10.1.2.0/24", "10.0.0.0/8")`:              true,
		`cidr("10.0.0.0/7", "10.0.0.0/8")`:               false,
		`cidr("11.1.2.3", "10.0.0.0/8")`:                 false,
		`cidr("junk", "0.0.0.0/0")`:                      false,
		`cidr("2001:db8::/32").containsIP("2001:db8::")`: true,
		`cidr("2001:db8::/32").containsIP("10.1.2.3")`:   false,
	} {
		p, err := env.Compile(src, Bool)
		if err != nil {
			t.Fatalf("%s: %v", src, err)
		}
		if got, err := p.Bool(nil); err != nil || got != want {
			t.Errorf("%s: %t, %v", src, got, err)
		}
	}
	for src, want := range map[string]string{
		`cidr("10.1.2.3", "10.0.0.0/33")`:           "column 18: ",
		`cidr("10.1.2.3/8").containsIP("10.1.2.3")`: "use 10.0.0.0/8",
	} {
		if _, err := env.Compile(src, Bool); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", src, err)
		}
	}
}
