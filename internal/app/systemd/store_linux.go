package systemd

import (
	"errors"
	"os"
	"strconv"
	"syscall"
)

// storeCapacity returns how many files the service's file descriptor store takes. Before version 254, systemd doesn't set
// FDSTORE, so weir.service does.
func storeCapacity() int {
	capacity, _ := strconv.Atoi(os.Getenv("FDSTORE")) // Without a number, there is no store.
	return max(capacity, 0)
}

// addToStore has systemd keep a copy of file, and pass it to the service's next process. See sd_pid_notify_with_fds(3).
func addToStore(name string, file *os.File) error {
	sender, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(sender) //nolint:errcheck // a datagram is sent whole or not at all
	manager := &syscall.SockaddrUnix{Name: os.Getenv("NOTIFY_SOCKET")}
	return control(file, func(fd int) error {
		return syscall.Sendmsg(sender, []byte("FDSTORE=1\nFDNAME="+name), syscall.UnixRights(fd), manager, 0)
	})
}

// removeFromStore has systemd close its copy of a listening socket. systemd does that later, so the socket is shut down
// first, which frees its port at once.
func removeFromStore(name string, file *os.File) {
	_ = control(file, func(fd int) error { return syscall.Shutdown(fd, syscall.SHUT_RDWR) }) // The port is freed later anyway.
	notify("FDSTOREREMOVE=1", "FDNAME="+name)
}

// control calls f with the descriptor of file. File.Fd would make the socket blocking for all its listeners.
func control(file *os.File, f func(fd int) error) error {
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = f(int(fd)) })
	return errors.Join(err, failed)
}
