package systemd

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestSocketsAreFoundByAddress(t *testing.T) {
	original, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = original.Close() }()
	file, err := original.File()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	address := original.Addr().String()
	s := socketsOf([]*os.File{file, os.Stdin}, 0)

	errOpened := errors.New("opened")
	open := Opener{Address: func(string, ...syscall.Conn) (net.Listener, error) { return nil, errOpened }}
	everywhere := fmt.Sprintf(":%d", original.Addr().(*net.TCPAddr).Port)
	for _, other := range []string{everywhere, "127.0.0.1:1"} {
		if _, err := s.Listen(other, open); !errors.Is(err, errOpened) {
			t.Errorf("%s: %v", other, err)
		}
	}
	s.Started()
	for range 2 { // a reload removes the listener, and another puts it back
		if got := s.Unused(); !slices.Equal(got, []string{address}) {
			t.Fatalf("unused: %v", got)
		}
		ln, err := s.Listen(address, open)
		if err != nil || ln.Addr().String() != address || s.Unused() != nil {
			t.Fatal(ln, err, s.Unused())
		}
		_ = ln.Close()
		_ = ln.Close()
	}
}

func TestPriorities(t *testing.T) {
	var out strings.Builder
	w := priorityWriter{&out}
	for _, log := range []*slog.Logger{slog.New(slog.NewTextHandler(w, nil)), slog.New(slog.NewJSONHandler(w, nil))} {
		log.Info("level=ERROR")
		log.Warn("w")
		log.Error("e")
	}
	var got string
	for line := range strings.Lines(out.String()) {
		got += line[:3]
	}
	if got != "<6><4><3><6><4><3>" {
		t.Error(out.String())
	}
}
