package expr

import "testing"

func TestFailsWithout(t *testing.T) {
	env, err := NewEnv([]string{"tenant"})
	if err != nil {
		t.Fatal(err)
	}
	role := Field{Map: varHeaders, Name: "role"}
	for src, want := range map[string]Field{
		`request.headers["Role"] != "staff"`:                                            role,
		`"staff" != request.headers["role"]`:                                            role,
		`request.headers.role != "staff"`:                                               role,
		`!(request.headers["role"] in ["staff", "ops"])`:                                role,
		`!request.headers["role"].lowerAscii().startsWith("staff")`:                     role,
		`request.headers["role"].matches("^staff") == false`:                            role,
		`request.headers["role"] == ""`:                                                 role,
		`size(request.headers["role"]) < 8`:                                             role,
		`request.headers["role"] != request.host`:                                       role,
		`request.path.startsWith("/a") && request.headers["role"] != "staff"`:           role,
		`!(tenant == "acme" || request.headers["role"] == "staff")`:                     role,
		`"other" in request.headers && request.headers["role"] != "staff"`:              role,
		`request.headers[?"role"].orValue("") != "a" && request.headers["role"] != "b"`: role,
		`int(request.headers["role"]) < 3`:                                              role,
		`request.headers["role"].split(" ")[1] != "staff"`:                              role,
		`int(request.headers["role"]) > 3`:                                              {},
		`request.headers[?"role"].hasValue() && request.headers["role"] != "b"`:         {},
		`request.query["Key"] != "1"`:                                                   {Map: varQuery, Name: "Key"},
		`request.headers["role"] == "guest"`:                                            {},
		`request.headers["role"] != ""`:                                                 {},
		`!(request.headers["role"] != "guest")`:                                         {},
		`request.headers[?"role"].orValue("") != "staff"`:                               {},
		`"role" in request.headers && request.headers["role"] != "staff"`:               {},
		`!has(request.headers.role) || request.headers.role != "staff"`:                 {},
		`"role" in request.headers ? request.headers["role"] != "staff" : false`:        {},
		`tenant != "acme"`: {},
		`request.headers[`: {},
	} {
		if got, _, found := FailsWithout(env, src); got != want || found != (want != Field{}) {
			t.Errorf("FailsWithout(%s) = %+v, %v; want %+v", src, got, found, want)
		}
	}
}
