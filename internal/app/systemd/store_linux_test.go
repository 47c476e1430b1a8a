package systemd

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	ossocket "weir/internal/net/socket"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var plainOpener = Opener{
	Address: ossocket.ListenPlain,
	File:    net.FileListener,
}

// manager is systemd's end of NOTIFY_SOCKET.
type manager struct {
	t *testing.T
	c *net.UnixConn
}

func newManager(t *testing.T) manager {
	path := filepath.Join(t.TempDir(), "notify")
	t.Setenv("NOTIFY_SOCKET", path)
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	must(t, c.SetDeadline(time.Now().Add(time.Minute)))
	return manager{t, c}
}

// expect reads the next message, and returns its file, if any.
func (m manager) expect(command string, ln net.Listener) *os.File {
	m.t.Helper()
	name := storedName(ln.Addr().(*net.TCPAddr))
	text, rights := make([]byte, 256), make([]byte, 64)
	n, size, _, _, err := m.c.ReadMsgUnix(text, rights)
	must(m.t, err)
	if want := command + "=1\nFDNAME=" + name; string(text[:n]) != want {
		m.t.Fatalf("got %q, want %q", text[:n], want)
	}
	if size == 0 {
		return nil
	}
	messages, err := syscall.ParseSocketControlMessage(rights[:size])
	must(m.t, err)
	fds, err := syscall.ParseUnixRights(&messages[0])
	must(m.t, err)
	file := os.NewFile(uintptr(fds[0]), name)
	m.t.Cleanup(func() { file.Close() })
	return file
}

// leaveSocket runs a process that stores a socket and stops. It returns the closed listener and systemd's copy.
func (m manager) leaveSocket() (net.Listener, []*os.File) {
	s := socketsOf(nil, 1)
	ln, err := s.Listen("127.0.0.1:0", plainOpener)
	must(m.t, err)
	file := m.expect("FDSTORE", ln)
	s.Started()
	s.Stopping()
	must(m.t, ln.Close())
	return ln, []*os.File{file}
}

func connects(t *testing.T, ln net.Listener) bool {
	c, err := net.Dial("tcp", ln.Addr().String())
	if err == nil {
		t.Cleanup(func() { c.Close() })
	}
	return err == nil
}

func TestStoredSocketQueuesForTheNextProcess(t *testing.T) {
	m := newManager(t)
	old, files := m.leaveSocket()
	if old.(*Listener).Inherited || !connects(t, old) {
		t.Fatal("the socket counts as inherited, or was closed")
	}
	s := socketsOf(files, 1)
	ln, err := s.Listen(old.Addr().String(), plainOpener)
	must(t, err)
	s.Started()
	c, err := ln.Accept()
	must(t, err)
	c.Close()
	if !ln.(*Listener).Inherited {
		t.Error("the socket doesn't count as inherited")
	}

	must(t, ln.Close()) // A reload removes the listener.
	m.expect("FDSTOREREMOVE", ln)
	if connects(t, ln) {
		t.Error("the port is still open")
	}
}

func TestUnusedStoredSocketIsClosed(t *testing.T) {
	for name, start := range map[string]func([]*os.File){
		"the configuration lacks it":  func(files []*os.File) { socketsOf(files, 1).Started() },
		"the store is no longer used": func(files []*os.File) { socketsOf(files, 0) },
	} {
		m := newManager(t)
		old, files := m.leaveSocket()
		start(files)
		m.expect("FDSTOREREMOVE", old)
		if connects(t, old) {
			t.Errorf("%s: the port is still open", name)
		}
	}
}

func TestOnlyAStoredSocketCanBeReplaced(t *testing.T) {
	m := newManager(t)
	for _, isStored := range []bool{true, false} {
		old, files := m.leaveSocket()
		s := socketsOf(files, 1)
		s.all[0].stored = isStored
		ln, err := s.Listen(old.Addr().String(), plainOpener)
		must(t, err)
		next, err := openStored(old.Addr().String(), rawSockets([]net.Listener{ln}))
		if (err == nil) != isStored {
			t.Errorf("opening the address of a socket with stored = %t: %v", isStored, err)
		}
		if err == nil {
			m.expect("FDSTORE", ln)
			next.file.Close()
		}
		ln.Close()
	}
}

func TestStoredSocketMakesWayForAWildcard(t *testing.T) {
	m := newManager(t)
	old, files := m.leaveSocket()
	s := socketsOf(files, 1)
	s.capacity = 0 // The opener then gets the wildcard address, and opens only loopback.
	opener := Opener{Address: func(string, ...syscall.Conn) (net.Listener, error) { return net.Listen("tcp", old.Addr().String()) }}
	ln, err := s.Listen(":"+strconv.Itoa(old.Addr().(*net.TCPAddr).Port), opener)
	must(t, err)
	ln.Close()
	m.expect("FDSTOREREMOVE", old)
}

func TestListenWithoutAStore(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "missing"))
	ln, err := socketsOf(nil, 1).Listen("127.0.0.1:0", plainOpener)
	must(t, err)
	defer ln.Close()
	if _, isHeld := ln.(*Listener); isHeld {
		t.Error("a socket that systemd hasn't got counts as held")
	}
}

func TestPauseQueuesConnections(t *testing.T) {
	newManager(t)
	held, err := socketsOf(nil, 1).Listen("127.0.0.1:0", plainOpener)
	must(t, err)
	ln := held.(*Listener)
	results := make(chan error, 1)
	accept := func() {
		c, err := ln.Accept()
		if err == nil {
			c.Close()
		}
		results <- err
	}
	go accept()
	ln.Pause()
	if !connects(t, ln) {
		t.Fatal("a paused socket refuses connections")
	}
	ln.Resume()
	must(t, <-results)

	ln.Pause()
	connects(t, ln)
	go accept()
	ln.Close()
	if err := <-results; !errors.Is(err, net.ErrClosed) {
		t.Errorf("a paused listener has accepted a connection: %v", err)
	}
}
