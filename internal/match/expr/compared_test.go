package expr

import "testing"

func TestReplaceCompared(t *testing.T) {
	env, err := NewEnv([]string{"key", "plan"})
	if err != nil {
		t.Fatal(err)
	}
	for source, want := range map[string]string{
		`key == "a" && plan == "a"`:                 `key == "#a" && plan == "a"`,
		"plan == 'é€' ||\n 'ü' != key":              "plan == 'é€' ||\n \"#ü\" != key",
		`key in ["a\"b", r'c\', """d"e""", '\x66']`: `key in ["#a\"b", "#c\\", "#d\"e", "#f"]`,
		`plan.startsWith("a")`:                      `plan.startsWith("a")`,
	} {
		p, err := env.Compile(source, Bool)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := p.ReplaceCompared([]string{"key"}, func(_, s string) string { return "#" + s }); got != want {
			t.Errorf("%s: got %s, %v", source, got, err)
		}
	}
}
