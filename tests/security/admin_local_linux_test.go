package security

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const tokenlessConfig = `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}, {name: checks, address: "@checks", decide: check}]
routes: [{name: all, respond: {status: 204}}]
`

func TestAdminWithoutTokensRefusesProxies(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, tokenlessConfig, nil)
	nginx := harness.FreeAddr(t)
	harness.StartNginx(t, nginx, fmt.Sprintf("server { listen %s; location / { proxy_pass http://%s; } }", nginx, w.Addr("admin")))
	front := harness.Start(t, `
node: {name: front, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: "@other"}]}]
routes: [{name: all, pool: app}]
`, map[string]string{"other": w.Addr("admin")})

	for proxy, address := range map[string]string{"nginx": nginx, "weir": front.Addr("web")} {
		for line, want := range map[string]int{
			"POST /api/v1/config/reload": 403,
			"GET /api/v1/config":         403,
			"GET /readyz":                200,
			"GET /metrics":               200,
		} {
			method, path, _ := strings.Cut(line, " ")
			if resp, body := harness.Fetch(t, method, "http://"+address+path, ""); resp.StatusCode != want {
				t.Errorf("%s through %s: got %d %.200s, want %d", line, proxy, resp.StatusCode, body, want)
			}
		}
	}
	if status, body := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
		t.Errorf("a direct reload: got %d %s, want 200", status, body)
	}
	resp, body := harness.Fetch(t, "POST", "http://"+w.Addr("checks")+"/api/v1/check", `{"key": "a"}`,
		"Content-Type: application/json", "X-Forwarded-For: 192.0.2.1")
	if resp.StatusCode != 200 {
		t.Errorf("a forwarded call to the check listener: got %d %s, want 200", resp.StatusCode, body)
	}
}

func TestAdminWithoutTokensKnowsLocalUsers(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("changing users needs root")
	}
	curl := need.Program(t, "curl")
	const weirUser, weirGroup, otherUser, otherGroup = 61001, 61002, 61003, 61004
	// The test's directories are root's. CAP_DAC_OVERRIDE lets weir use them.
	w := harness.StartAs(t, tokenlessConfig, nil, "setpriv", fmt.Sprint("--reuid=", weirUser), fmt.Sprint("--regid=", weirGroup),
		"--clear-groups", "--inh-caps=+dac_override", "--ambient-caps=+dac_override", "--pdeathsig=keep", harness.Bin)

	post := func(user syscall.Credential, path string, flags ...string) string {
		t.Helper()
		cmd := exec.Command(curl, append(flags, "-sS", "--noproxy", "*", "-X", "POST", "-w", "%{http_code}", w.AdminURL(path))...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &user}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("curl as %+v: %v\n%s", user, err, out)
		}
		return string(out)
	}
	for name, user := range map[string]syscall.Credential{
		"root":                {Uid: 0, Gid: otherGroup},
		"weir's user":         {Uid: weirUser, Gid: otherGroup},
		"primary group":       {Uid: otherUser, Gid: weirGroup},
		"supplementary group": {Uid: otherUser, Gid: otherGroup, Groups: []uint32{weirGroup}},
	} {
		if got := post(user, "/api/v1/config/reload"); !strings.HasSuffix(got, "200") {
			t.Errorf("%s reloads: got %s, want 200", name, got)
		}
	}

	stranger := syscall.Credential{Uid: otherUser, Gid: otherGroup}
	got := post(stranger, "/api/v1/config/reload")
	for _, want := range []string{fmt.Sprint("the group ", weirGroup), "admin.tokens", "\n403"} {
		if !strings.Contains(got, want) {
			t.Errorf("another user reloads: got %s, want %q in it", got, want)
		}
	}
	got = post(stranger, "/api/v1/check", "-H", "Content-Type: application/json", "-d", `{"key": "a"}`)
	if !strings.HasSuffix(got, "200") {
		t.Errorf("another user checks a key: got %s, want 200", got)
	}
}
