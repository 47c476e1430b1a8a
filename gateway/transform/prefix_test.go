package transform

import "testing"

func TestPublicLocation(t *testing.T) {
	plain := mount{clientHost: "a.test", sentHost: "inner", stripped: "/wiki"}
	told := mount{stripped: "/wiki", forwarded: "/wiki"}
	added := mount{added: "/app"}
	secure := mount{clientHost: "a.test", endpoint: "10.0.0.1:3000", isHTTPS: true}
	local := mount{clientHost: "a.test:8000", endpoint: "10.0.0.1:80"}
	behindProxy := mount{stripped: "/wiki", forwarded: "/outer/wiki"}
	besideLogin := mount{clientHost: "a.test:8000", endpoint: "10.0.0.1:3000", stripped: "/wiki"}
	besideLogin.leadsAway = func(_, host, target string) bool { return host == "a.test" && target == "/sso?x" }
	for _, c := range []struct {
		mount      mount
		sent, want string
	}{
		{plain, "/login?next=//x", "/wiki/login?next=//x"},
		{plain, "/", "/wiki/"},
		{plain, "/wiki/page", "/wiki/wiki/page"},
		{plain, "https://A.test/x", "https://A.test/wiki/x"},
		{plain, "http://inner/x", "/wiki/x"},
		{plain, "//other.test/x", "//other.test/x"},
		{plain, "https://a.test:443/x", "https://a.test:443/wiki/x"},
		{plain, "http://inner:80/x", "/wiki/x"},
		{plain, "http://a.test:8080/x", "http://a.test:8080/x"},
		{mount{clientHost: "a.test:80", stripped: "/wiki"}, "http://a.test/x", "http://a.test/wiki/x"},
		{mount{endpoint: "10.0.0.1:80", stripped: "/wiki"}, "http://10.0.0.1/x", "/wiki/x"},
		{secure, "http://a.test:3000/x", "https://a.test/x"},
		{secure, "http://a.test:80/x", "https://a.test/x"},
		{secure, "//a.test:3000/x", "//a.test/x"},
		{secure, "http://a.test:9000/x", "http://a.test:9000/x"},
		{secure, "http://b.test:3000/x", "http://b.test:3000/x"},
		{local, "http://a.test/x", "http://a.test:8000/x"},
		{local, "https://a.test/x", "https://a.test/x"},
		{mount{clientHost: "a.test:8000", endpoint: "b:8443"}, "https://a.test:8443/x", "https://a.test:8443/x"},
		{mount{clientHost: "a.test", sentHost: "inner", endpoint: "b:3000"}, "http://inner:3000/x", "/x"},
		{plain, "../x", "../x"},
		{plain, "app://a.test/x", "app://a.test/x"},
		{told, "/wiki/page", "/wiki/page"},
		{told, "/%77iki?next=100%", "/%77iki?next=100%"},
		{mount{stripped: "/caf%C3%A9", forwarded: "/caf%C3%A9"}, "/caf%c3%a9/x", "/caf%c3%a9/x"},
		{told, "/wikipedia", "/wiki/wikipedia"},
		{told, "/wiki;jsessionid=1", "/wiki;jsessionid=1"},
		{behindProxy, "/outer/wiki/page", "/outer/wiki/page"},
		{behindProxy, "/wiki/page", "/wiki/page"},
		{behindProxy, "/page", "/wiki/page"},
		{mount{stripped: "/wiki", added: "/app", forwarded: "/wiki"}, "/app/wiki/page", "/wiki/page"},
		{besideLogin, "http://A.test:8000/sso?x", "http://A.test:8000/sso?x"},
		{besideLogin, "http://a.test:3000/sso?x", "http://a.test:8000/sso?x"},
		{besideLogin, "http://a.test:8000/page", "http://a.test:8000/wiki/page"},
		{besideLogin, "/sso?x", "/wiki/sso?x"},
		{besideLogin, "http://10.0.0.1:3000/sso?x", "/wiki/sso?x"},
		{added, "/app?x", "/?x"},
		{added, "/apple", "/apple"},
		{added, "/app//other.test", "/other.test"},
	} {
		if got := c.mount.publicLocation(c.sent); got != c.want {
			t.Errorf("%+v makes %s of %s, want %s", c.mount, got, c.sent, c.want)
		}
	}
}

func TestLocationWithTheEndpointsAddress(t *testing.T) {
	m := mount{stripped: "/wiki", endpoint: "10.0.0.1:80"}
	if got := m.publicLocation("http://10.0.0.1:80/login"); got != "/wiki/login" {
		t.Errorf("got %s", got)
	}
}

func TestPublicCookie(t *testing.T) {
	plain := mount{stripped: "/wiki"}
	told := mount{stripped: "/wiki", forwarded: "/wiki"}
	both := mount{stripped: "/wiki", added: "/app"}
	for _, c := range []struct {
		mount      mount
		sent, want string
	}{
		{plain, "s=1; Path=/admin; HttpOnly", "s=1; Path=/wiki/admin; HttpOnly"},
		{plain, "s=1;PATH = /admin/ ;Secure", "s=1;PATH =/wiki/admin/;Secure"},
		{plain, "s=1; path=/a; path=/b", "s=1; path=/wiki/a; path=/wiki/b"},
		{plain, "path=/admin", "path=/admin"},
		{plain, "__Host-s=1; Path=/; Secure", "__Host-s=1; Path=/; Secure"},
		{plain, "s=1; Path=admin; Path=; Path", "s=1; Path=admin; Path=; Path"},
		{plain, "s=1; Path=/wiki/", "s=1; Path=/wiki/"},
		{plain, "s=1; Path=/wiki/edit", "s=1; Path=/wiki/edit"},
		{mount{stripped: "/api", added: "/api/v2"}, "s=1; Path=/api/v2/auth", "s=1; Path=/api/auth"},
		{told, "s=1; Path=/wiki/edit", "s=1; Path=/wiki/edit"},
		{told, "s=1; Path=/wikis", "s=1; Path=/wiki/wikis"},
		{both, "s=1; Path=/app", "s=1; Path=/wiki"},
		{both, "s=1; Path=/apple", "s=1; Path=/apple"},
		{mount{added: "/app"}, "s=1; Path=/app", "s=1; Path=/"},
	} {
		if got := c.mount.publicCookie(c.sent); got != c.want {
			t.Errorf("%+v makes %q of %q, want %q", c.mount, got, c.sent, c.want)
		}
	}
}
