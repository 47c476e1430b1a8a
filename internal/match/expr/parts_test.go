package expr

import "testing"

// cartRequest asks for /cart?id=1&page=2, has the header X-A: 1, and has the value ann in every dimension.
type cartRequest struct{}

func (cartRequest) Method() string                    { return "GET" }
func (cartRequest) Host() string                      { return "a.test" }
func (cartRequest) Path() string                      { return "/cart" }
func (cartRequest) Header(name string) (string, bool) { return "1", name == "x-a" }
func (cartRequest) Dimension(int) (string, bool)      { return "ann", true }

func (cartRequest) Query(name string) (string, bool) {
	value, ok := map[string]string{"id": "1", "page": "2"}[name]
	return value, ok
}

func TestDecide(t *testing.T) {
	env, err := NewEnv([]string{"user", "email"})
	if err != nil {
		t.Fatal(err)
	}
	unknown := PartsOf([]int{1, -1}, Reads{Query: []string{"id"}}, Reads{Headers: []string{"x-a"}, Body: true})
	f := func(source string, wantHolds, wantDecided bool) {
		t.Helper()
		p, err := env.Compile(source, Bool)
		if err != nil {
			t.Fatal(err)
		}
		if holds, isDecided := p.Decide(cartRequest{}, &unknown); holds != wantHolds || isDecided != wantDecided {
			t.Errorf("%s: holds %v, decided %v", source, holds, isDecided)
		}
	}
	f(`user == "ann" && request.query.page == "2"`, true, true)
	f(`request.headers["x-missing"] == "1"`, false, false)
	for _, open := range []string{
		`email == "bob"`, `email in ["bob", "eve"]`, `[email] == ["bob"]`, `["a"].exists(x, x == email)`, `(email == "" ? 1 : 2) == 1`,
		`request.query.id == "2"`, `!("id" in request.query)`, `!has(request.query.id)`, `request.query[?"id"].orValue("") == "2"`,
		`request.query.?id.hasValue()`, `request.headers["X-A"] == "2"`, `request.headers[?"x-a"].orValue("") == "2"`,
		`has(request.json.a)`, `request.json.?a.orValue(0) > 1`, `request.json_bytes > 9`, `largest([request.json.?a], 1) > 5`,
		`"a" in request.json`, `request.json.a == true`,
	} {
		f(open, false, false)
		f(`request.path == "/cart" && `+open, false, false)
		f(`request.path == "/login" && `+open, false, true)
		f(open+` && request.path == "/login"`, false, true)
		f(open+` || request.path == "/cart"`, true, true)
	}

	// The next evaluation knows everything again.
	p, _ := env.Compile(`email == "ann" && request.query.id == "1"`, Bool)
	if holds, err := p.Bool(cartRequest{}); !holds || err != nil {
		t.Errorf("got %v, %v", holds, err)
	}
}
