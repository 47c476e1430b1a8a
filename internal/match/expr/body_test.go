package expr

import (
	"fmt"
	"strings"
	"testing"
)

type withBody struct {
	Request
	body Body
}

func (r *withBody) JSON() *Body { return &r.body }

func TestRequestJSON(t *testing.T) {
	env, _ := NewEnv(nil)
	f := func(kind Kind, src, body, want string) {
		t.Helper()
		r := new(withBody)
		p, err := env.Compile(strings.ReplaceAll(src, "$", "request.json"), kind)
		if err != nil || r.body.Parse([]byte(body)) != nil {
			t.Fatalf("%s on %.80s: %v", src, body, err)
		}
		var got any
		if kind == Int {
			got, err = p.Int(r)
		} else {
			got, err = p.Bool(r)
		}
		if r.body.Fault != nil {
			got = "fault"
		} else if err != nil {
			got = "error"
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s on %.80s: %v (%v), want %s", src, body, got, err, want)
		}
	}
	for body, want := range map[string]string{
		`{}`: "9", `{"n":null}`: "9", `{"n":5e1}`: "50", `{"n":1.5}`: "2", `{"n":-1}`: "error", `{"n":"5"}`: "error",
		`{"n":1e30}`: "error", `{"n":1e999}`: "error", `{"n":[1]}`: "error", `{"N":1}`: "fault",
	} {
		f(Int, `$.?n.orValue(9)`, body, want)
	}
	f(Int, `$_bytes + $.n`, `{"n":1}`, "8")
	f(Int, `100 + $.?n.orValue(1)`, `{"n":-99}`, "error")
	f(Int, `100 + int($.n)`, `{"n":"-99"}`, "error")
	f(Int, `$.n * $.n`, `{"n":4294967296}`, "error")
	f(Int, `$.n < 0 ? 7 : $.n + 1`, `{"n":-1}`, "7")
	f(Int, `largest([$.?a, $.?b.?c], 9)`, `{"a":1,"b":{"c":3}}`, "3")
	f(Int, `largest([$.?a, $.?b], 9)`, `{"a":1,"b":-1}`, "9")
	f(Int, `largest([$.?a], 9)`, `{"a":"1"}`, "error")
	f(Int, `size($.a) + size($.a[1]) + size($)`, `{"a":[1,"é\n"]}`, "5")
	f(Int, `type($.a) == list ? size($.a) : 1`, `{"a":[1,2]}`, "2")
	f(Int, `size($.a.filter(m, m.role == "user"))`, `{"a":[{"role":"user"},{"role":"x"}]}`, "1")
	f(Bool, `$.a.exists(m, m.?role.orValue("") == "user")`, `{"a":[{"Role":"user"}]}`, "fault")
	f(Bool, `"x" in $.a && "a" in $ && !has($.b)`, `{"a":["x"]}`, "true")
	f(Bool, `has($.a) || true`, `{"a":1,"a":2}`, "fault")
	f(Bool, `$.a == true`, `{"a":"true"}`, "true")
	f(Bool, `$.?a.orValue(false) == true`, `{"a":1}`, "fault")
	f(Bool, `5 == $.a`, `{"a":"5"}`, "true")
	f(Bool, `$.a > 5`, `{"a":"6"}`, "fault")
	f(Bool, `$.a`, `{"a":1}`, "fault")
	f(Bool, `$.a > 5`, `{}`, "error")
	f(Bool, `$.a[0] > 5`, `{"a":[]}`, "error")
	f(Bool, `$.a == ""`, `{"a":"`+strings.Repeat("x", maxBodyString)+`"}`, "fault")
	long := `{"a":"` + strings.Repeat("x", maxBodyString) + `"}`
	f(Bool, `type($.?a.orValue("")) == string`, long, "true")
	f(Bool, `$.a.contains("x")`, long, "fault")
	f(Int, `size($.a)`, long, "error")
	f(Bool, `$.a in [5, 6]`, `{"a":"5"}`, "true")
	f(Bool, `$.a in [5, 6]`, `{"a":7}`, "false")
	f(Bool, `$.a.all(x, size($.a) > 0)`, `{"a":[`+strings.Repeat("1,", 5000)+`1]}`, "fault")

	settle, err := env.CompileSettle(`response.status * request.json.a.n`)
	if err != nil {
		t.Fatal(err)
	}
	for n, accepted := range map[string]bool{`1`: true, `1,"n":2`: false, `"50"`: false, `-1`: false, `1e30`: false} {
		var body Body
		body.Parse([]byte(`{"a":{"n":` + n + `}}`))
		if settle.Vet(&body); (body.Fault == nil) != accepted {
			t.Errorf("settle gives %v for %s", body.Fault, n)
		}
	}
	if _, err := env.CompileSettle(`size(request.json.a.filter(x, x.b))`); err == nil {
		t.Error("settle accepts a loop")
	}
}
