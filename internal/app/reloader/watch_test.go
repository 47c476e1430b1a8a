package reloader

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// write saves a file beside the configuration, and returns its path.
func (f *fixture) write(name, text string) string {
	f.t.Helper()
	path := filepath.Join(filepath.Dir(f.options.Source.Name), name)
	must(f.t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(f.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestFailedEditAppliesWhenItsFileArrives(t *testing.T) {
	for name, c := range map[string]struct{ edit, content string }{
		"response":   {"  - {name: c, respond: {file: late/file}}\n", "hello"},
		"error page": {"error_pages: [{status: [502], file: late/file}]", "sorry"},
		"secret":     {`admin: {tokens: [{name: ops, role: admin, token: "file:late/file"}]}`, "first-0123456789abcdef"},
		"passwords":  {"  - {name: c, respond: {}, auth: {require: [basic], basic: {file: late/file}}}\n", "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.save(routes("b") + c.edit)
			f.fileChanged()
			f.expect("a")
			path := f.write("late/file", c.content)
			if !slices.Contains(f.files.paths, path) {
				t.Errorf("%q are watched, want %s too", f.files.paths, path)
			}
			f.fileChanged()
			if last := f.LastReload(); !last.ReloadOK || f.Conf().Routes[0].Name != "b" {
				t.Errorf("the edit is not active: %+v", last)
			}
		})
	}
}

func TestEditedResponseFileIsReloaded(t *testing.T) {
	f := newFixture(t)
	f.write("page.txt", "one")
	must(t, f.reload("routes: [{name: a, respond: {file: page.txt}}]"))
	f.write("page.txt", "")
	f.fileChanged()
	if got := f.Conf().Routes[0].Respond.Body; got != "one" {
		t.Errorf("the body is %q while its file is being rewritten, want one", got)
	}
	for range 2 { // The second write changes nothing.
		f.write("page.txt", "two")
		f.fileChanged()
	}
	if got := f.Conf().Routes[0].Respond.Body; got != "two" || len(f.steps) != 2 {
		t.Errorf("the body is %q after the steps %q, want two after two commits", got, f.steps)
	}
}

func TestNamedFileReloadsOnlyAFailedEdit(t *testing.T) {
	f := newFixture(t)
	var log bytes.Buffer
	f.process.Log = slog.New(slog.NewTextHandler(&log, nil))
	const admin = `admin: {tokens: [{name: ops, role: admin, token: "file:token"}]}`
	f.write("token", "first-0123456789abcdef")
	must(t, f.reload(routes("a")+admin))
	f.write("token", "other-0123456789abcdef")
	f.fileChanged()
	if len(f.steps) != 1 {
		t.Errorf("the steps are %q, want no reload for a renewed secret", f.steps)
	}

	f.save("routes: [{name: b, pool: absent}]\n" + admin)
	f.fileChanged()
	failed := f.files.inputs
	f.fileChanged()
	if f.files.inputs != failed {
		t.Error("the edit was tried again although no file has changed")
	}
	f.write("token", "third-0123456789abcdef")
	f.fileChanged()
	if got := strings.Count(log.String(), "reload failed"); got != 1 || f.files.inputs == failed {
		t.Errorf("%d failures are logged, want one, and a silent retry:\n%s", got, &log)
	}
}
