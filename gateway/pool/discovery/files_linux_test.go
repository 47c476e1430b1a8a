package discovery

import (
	"context"
	"net"
	"syscall"
	"testing"
)

func TestLackOfFilesOmitsNoFamily(t *testing.T) {
	h := Hosts{connect: func(_ context.Context, address string) error {
		if address == "[::1]:80" {
			return syscall.ENFILE
		}
		return nil
	}}
	h.Record("app", ParseAddresses([]string{"127.0.0.1", "::1"}), nil)
	if h.TestNew(t.Context(), []string{"app:80"}) || len(h.omitted) > 0 {
		t.Errorf("got the result %v, want the name to stay untested", h.omitted)
	}
}

func TestLackOfFilesRemovesNoName(t *testing.T) {
	var limit syscall.Rlimit
	syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max})
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	_, err := confirmed(new(net.Resolver), func(*net.Resolver) (int, error) { return 0, &net.DNSError{IsNotFound: true} })
	if err != errNoFiles {
		t.Errorf("got %v, want %v", err, errNoFiles)
	}
}
