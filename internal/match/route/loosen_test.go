package route

import "testing"

func TestLoosen(t *testing.T) {
	for path, want := range map[string]string{
		"/":                     "/",
		"*":                     "*",
		"/;a":                   "/",
		"/admin/users":          "/admin/users",
		"/Admin/USERS/":         "/admin/users",
		"/admin;a=1/users;.css": "/admin/users",
		"/;a/admin//users":      "/admin/users",
		"/%C3%84rzte":           "/%C3%A4rzte",
		"/%E2%84%AAey":          "/key",
		"/A%20B%2F%C3":          "/a%20b%2F%C3",
		"/A%":                   "/a%",
	} {
		if got := Loosen(path); got != want {
			t.Errorf("Loosen(%q) = %q, want %q", path, got, want)
		}
	}
}
