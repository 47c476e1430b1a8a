package bundle

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestPackAndUnpack(t *testing.T) {
	files := Files{Main: []byte("routes: []"), "a.crt": []byte("certificate"), "empty.key": {}}
	got, err := Unpack(files.Pack())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(files, got); diff != "" {
		t.Error(diff)
	}
	if got.Revision() != files.Revision() || !bytes.Equal(got.Pack(), files.Pack()) {
		t.Error("the same files gave another revision or archive")
	}
}

func TestRevisionCoversNamesAndContents(t *testing.T) {
	seen := map[string]Files{}
	for _, files := range []Files{
		{"a": []byte("xy")},
		{"a": []byte("xz")},
		{"b": []byte("xy")},
		{"a": []byte("x"), "y": {}},
	} {
		if other, taken := seen[files.Revision()]; taken {
			t.Errorf("%q and %q have one revision", files, other)
		}
		seen[files.Revision()] = files
	}
}

func TestUnpackRefuses(t *testing.T) {
	main := []byte("{}")
	whole := Files{Main: main}.Pack()
	for want, packed := range map[string][]byte{
		"invalid header":      []byte("listeners: [], routes: []"),
		"unexpected EOF":      whole[:len(whole)-4],
		"has no config.yaml":  Files{"a.crt": main}.Pack(),
		`holds "../a.crt"`:    Files{Main: main, "../a.crt": main}.Pack(),
		`holds "certs/a.crt"`: Files{Main: main, "certs/a.crt": main}.Pack(),
		"more than 64 MiB":    Files{Main: make([]byte, maxUnpacked)}.Pack(),
	} {
		if _, err := Unpack(packed); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// During an upgrade, the controller and its gateways must agree on the Secret's key, the archive and its revision.
func TestUnpackReleasedBundle(t *testing.T) {
	packed, err := os.ReadFile("testdata/f0d251f/" + SecretKey)
	if err != nil {
		t.Fatal(err)
	}
	got, err := Unpack(packed)
	if err != nil {
		t.Fatal(err)
	}
	want := Files{"config.yaml": []byte("routes: []"), "a.crt": []byte("certificate")}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	const revision = "f3ccdfec935a9790"
	if got.Revision() != revision {
		t.Errorf("the revision is %s, want %s", got.Revision(), revision)
	}
}
