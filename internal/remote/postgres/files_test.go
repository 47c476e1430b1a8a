package postgres

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUnusableRootKeepsThePreviousOne(t *testing.T) {
	server := httptest.NewTLSServer(nil) // for its certificate
	server.Close()
	root := filepath.Join(t.TempDir(), "root.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(root, text, 0o600); err != nil {
		t.Fatal(err)
	}
	dsn := "postgres://weir:hunter2@db/weir?sslmode=verify-full&sslrootcert=" + root
	if _, err := Open(dsn); err != nil {
		t.Fatal(err)
	}
	target := Target(dsn)
	for _, c := range []struct {
		damage func() error
		want   string
	}{
		{func() error { return os.Truncate(root, 0) }, "sslrootcert file contains no usable certificate"},
		{func() error { return os.Remove(root) }, "root.pem: no such file"},
	} {
		if err := c.damage(); err != nil {
			t.Fatal(err)
		}
		if err := Check(dsn); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %q", err, c.want)
		}
		if hosts, err := usable.parse(dsn); err != nil || hosts[0].TLSConfig.RootCAs == nil {
			t.Errorf("a new connection has no root: %v", err)
		}
		if Target(dsn) != target {
			t.Error("the string now leads to other tables")
		}
	}
}
