package system

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The errors come from real sockets, because each system has its own numbers.
func TestSocketErrors(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	address := listener.Addr().String()
	if _, err := net.Listen("tcp", address); !IsAddressInUse(err) || IsRefused(err) {
		t.Errorf("second listener: %v", err)
	}

	client, err := net.Dial("tcp", address)
	must(t, err)
	defer client.Close()
	server, err := listener.Accept()
	must(t, err)
	if _, err := net.Dial("tcp", client.LocalAddr().String()); !IsRefused(err) || IsReset(err) {
		t.Errorf("dial a port that does not listen: %v", err)
	}
	must(t, server.(*net.TCPConn).SetLinger(0))
	server.Close()
	if _, err := client.Read(make([]byte, 1)); !IsReset(err) || !AcceptMayRecover(err) {
		t.Errorf("read after a reset: %v", err)
	}

	listener.Close()
	if _, err := listener.Accept(); AcceptMayRecover(err) {
		t.Errorf("a closed listener may recover: %v", err)
	}
}

func TestDirectories(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "dir")
	if err := SyncDir(dir); !errors.Is(err, fs.ErrNotExist) || IsPrivateDir(dir) {
		t.Errorf("missing directory: sync %v, private %v", err, IsPrivateDir(dir))
	}
	must(t, os.Mkdir(dir, 0o700))
	must(t, SyncDir(dir))
	if !IsPrivateDir(dir) {
		t.Error("our own directory is not private")
	}
	if os.Symlink(dir, dir+".link") == nil && IsPrivateDir(dir+".link") {
		t.Error("a link is private")
	}
}

func TestFileNumber(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, nil, 0o600))
	must(t, os.WriteFile(path+".copy", nil, 0o600))
	number := FileNumber(path)
	must(t, os.Rename(path, path+".moved"))
	moved, copied, missing := FileNumber(path+".moved"), FileNumber(path+".copy"), FileNumber(path)
	if number == 0 || moved != number || copied == number || missing != 0 {
		t.Errorf("file %d, moved %d, copied %d, missing %d", number, moved, copied, missing)
	}
}
