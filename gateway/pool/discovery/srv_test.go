package discovery

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// nameserver has the SRV records of api.test. The target hN.test has the address 10.0.0.N.
type nameserver struct {
	net.PacketConn

	mu      sync.Mutex
	records []net.SRV
	codes   map[string]dnsmessage.RCode // by name, instead of an answer
}

func newNameserver(t *testing.T, records ...net.SRV) *nameserver {
	for range 100 { // the TCP port may be taken for UDP
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { listener.Close() })
		if conn, err := net.ListenPacket("udp", listener.Addr().String()); err == nil {
			t.Cleanup(func() { conn.Close() })
			s := &nameserver{PacketConn: conn, records: records}
			go s.serveUDP()
			go s.serveTCP(listener)
			return s
		}
	}
	t.Fatal("no free port")
	return nil
}

// serveUDP sends three records at most, like Consul.
func (s *nameserver) serveUDP() {
	for query := make([]byte, 1500); ; {
		n, client, err := s.ReadFrom(query)
		if err != nil {
			return
		}
		s.WriteTo(s.reply(query[:n], 3), client)
	}
}

func (s *nameserver) serveTCP(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		var length uint16
		binary.Read(conn, binary.BigEndian, &length)
		query := make([]byte, length)
		io.ReadFull(conn, query)
		reply := s.reply(query, 100)
		conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
		conn.Close()
	}
}

func (s *nameserver) reply(query []byte, maxRecords int) []byte {
	var m dnsmessage.Message
	if m.Unpack(query) != nil {
		return nil
	}
	s.answer(&m)
	m.Answers = m.Answers[:min(len(m.Answers), maxRecords)]
	packed, _ := m.Pack()
	return packed
}

func (s *nameserver) answer(m *dnsmessage.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := m.Questions[0]
	add := func(body dnsmessage.ResourceBody) {
		m.Answers = append(m.Answers, dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: body})
	}
	m.Response = true
	m.Authoritative = true
	m.RCode = s.codes[q.Name.String()]
	var host byte
	fmt.Sscanf(q.Name.String(), "h%d.test.", &host)
	switch {
	case m.RCode != dnsmessage.RCodeSuccess:
	case q.Type == dnsmessage.TypeA && host > 0:
		add(&dnsmessage.AResource{A: [4]byte{10, 0, 0, host}})
	case q.Type == dnsmessage.TypeSRV:
		for _, r := range s.records {
			add(&dnsmessage.SRVResource{Priority: r.Priority, Weight: r.Weight, Port: r.Port, Target: dnsmessage.MustNewName(r.Target)})
		}
	}
}

func (s *nameserver) fail(name string, code dnsmessage.RCode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.codes = map[string]dnsmessage.RCode{name: code}
}

func (s *nameserver) source() Source {
	return SRV(SRVOptions{Name: "api.test.", Nameserver: s.LocalAddr().String(), Refresh: 10 * time.Millisecond})
}

func TestSRVPrioritiesAndWeights(t *testing.T) {
	t.Parallel()
	s := newNameserver(t,
		net.SRV{Target: "h1.test.", Port: 81, Priority: 10, Weight: 60000},
		net.SRV{Target: "h2.test.", Port: 82, Priority: 10, Weight: 15000},
		net.SRV{Target: "h3.test.", Port: 83, Priority: 10},
		net.SRV{Target: "h4.test.", Port: 84, Priority: 20},
		net.SRV{Target: "h1.test.", Port: 81, Priority: 30},
		net.SRV{Target: "nowhere.test.", Port: 85, Priority: 30},
	)
	var got []string
	for _, e := range start(t, s.source()).State().Endpoints {
		got = append(got, fmt.Sprint(e.Host, " ", e.Address, " ", e.Priority, " ", e.Weight))
	}
	const want = "h1.test 10.0.0.1:81 10 1000, h2.test 10.0.0.2:82 10 250, h3.test 10.0.0.3:83 10 1, h4.test 10.0.0.4:84 20 1000"
	if strings.Join(got, ", ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, ", "), want)
	}
}

func TestSRVOutageAndRemoval(t *testing.T) {
	t.Parallel()
	s := newNameserver(t, net.SRV{Target: "h1.test.", Port: 80}, net.SRV{Target: "h2.test.", Port: 80})
	w := start(t, s.source())
	const both = "10.0.0.1:80 10.0.0.2:80"
	becomes(t, w, both, false, "")
	s.fail("api.test.", dnsmessage.RCodeServerFailure)
	becomes(t, w, both, true, "lookup api.test. on "+s.LocalAddr().String())
	s.fail("h2.test.", dnsmessage.RCodeRefused)
	becomes(t, w, both, true, "lookup h2.test.")
	s.fail("h2.test.", dnsmessage.RCodeNameError)
	becomes(t, w, "10.0.0.1:80", false, "")
	s.fail("api.test.", dnsmessage.RCodeNameError)
	becomes(t, w, "", false, "record not found")
}

func TestSRVServiceIsNotOffered(t *testing.T) {
	t.Parallel()
	becomes(t, start(t, newNameserver(t, net.SRV{Target: ".", Port: 80}).source()), "", false, "none of the SRV targets")
}

func TestNotFoundIsConfirmed(t *testing.T) {
	_, err := confirmed(new(net.Resolver), func(r *net.Resolver) (struct{}, error) {
		return struct{}{}, &net.DNSError{IsTimeout: r.StrictErrors, IsNotFound: !r.StrictErrors}
	})
	if isNotFound(err) {
		t.Error("a timeout that the search list hides counts as a name that is gone")
	}
}
