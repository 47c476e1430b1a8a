package expr

import (
	"strings"
	"testing"
)

type estimated struct{ Request }

func (estimated) Tokens() (Tokens, error) { return Tokens{Input: 10, Output: 4000}, nil }

type reported struct{ Response }

func (reported) Tokens() (Tokens, error) { return Tokens{Input: 8, Cached: 3, Output: 20}, nil }

func TestTokens(t *testing.T) {
	env, _ := NewEnv(nil)
	cost, err := env.Compile("request.tokens.total", Int)
	if err != nil {
		t.Fatal(err)
	}
	if n, err := cost.Int(estimated{}); n != 4010 || err != nil || !cost.ReadsTokens() {
		t.Errorf("the cost is %d, %v", n, err)
	}
	if _, err := cost.Int(struct{ Request }{}); err == nil {
		t.Error("a request without tokens has a cost")
	}

	settle, err := env.CompileSettle("response.tokens.input - response.tokens.cached + 4 * response.tokens.output + request.tokens.input")
	if err != nil {
		t.Fatal(err)
	}
	if n, err := settle.Cost(estimated{}, reported{}); n != 95 || err != nil || !settle.Needs().Answer() {
		t.Errorf("the final cost is %d, %v", n, err)
	}
}

func TestMisplacedTokens(t *testing.T) {
	env, _ := NewEnv(nil)
	f := func(src string, kind Kind, want string) {
		t.Helper()
		if _, err := env.Compile(src, kind); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", src, err)
		}
	}
	f("request.tokens.total > 5", Bool, "only in a policy's `cost` and `settle`")
	f("request.tokens", Int, "input, output, cached and total")
	f("request.tokens.prompt", Int, "input, output, cached and total")
	f("response.tokens.total", Int, "only available in `settle`")
}
