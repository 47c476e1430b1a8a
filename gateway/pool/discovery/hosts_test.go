package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/net/dns/dnsmessage"
)

func TestFamilies(t *testing.T) {
	for _, dropsSYNs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var listening string
			h := Hosts{connect: func(ctx context.Context, address string) error {
				if strings.Contains(listening, address) {
					return nil
				}
				if dropsSYNs {
					<-ctx.Done()
				}
				return errors.New("no connection")
			}}
			all := ParseAddresses([]string{"127.0.0.1", "127.0.0.2", "fd00::1"})
			h.Record("app", all, nil)
			h.Record("app", nil, errors.New("timeout"))
			f := func(name, servers string, failing bool, want string) {
				t.Helper()
				listening = servers
				before := fmt.Sprint(h.Select(name, all))
				changed := h.Retest(t.Context(), []string{name}, func(string) bool { return failing })
				if got := fmt.Sprint(h.Select(name, all)); got != want || changed != (got != before) {
					t.Errorf("%s with servers at %q: %s became %s (changed: %v), want %s", name, servers, before, got, changed, want)
				}
			}
			const both, only4, only6 = "[127.0.0.1 127.0.0.2 fd00::1]", "[127.0.0.1 127.0.0.2]", "[fd00::1]"
			f("app:80", "", false, both)
			f("app:80", "127.0.0.2:80", false, both) // A name without failures is left alone.
			f("app:80", "127.0.0.2:80", true, only4) // The lost 127.0.0.1 stays an endpoint.
			f("app:81", "[fd00::1]:81", false, only6)
			f("app:80", "", true, only4)
			f("app:80", "[fd00::1]:80", false, only6)
			f("app:80", "[fd00::1]:80 127.0.0.1:80", false, both)

			if got := h.Select("app:81", all[:1]); len(got) != 1 {
				t.Errorf("only the omitted family is left in DNS: got %v, want its address", got)
			}
			h.Retain(nil)
			if len(h.addresses)+len(h.omitted) > 0 {
				t.Errorf("removed names left %v and %v behind", h.addresses, h.omitted)
			}
		})
	}
}

// dualStackResolver answers with 127.0.0.1 and ::1, except that queries of one type get only a code.
func dualStackResolver(t *testing.T, broken dnsmessage.Type, code dnsmessage.RCode) *net.Resolver {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	records := map[dnsmessage.Type]dnsmessage.ResourceBody{
		dnsmessage.TypeA:    &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}},
		dnsmessage.TypeAAAA: &dnsmessage.AAAAResource{AAAA: [16]byte{15: 1}},
	}
	go func() {
		for query := make([]byte, 1500); ; {
			n, client, err := conn.ReadFrom(query)
			var m dnsmessage.Message
			if err != nil || m.Unpack(query[:n]) != nil {
				return
			}
			m.Response = true
			m.Authoritative = true
			if q := m.Questions[0]; q.Type == broken {
				m.RCode = code
			} else {
				m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: records[q.Type]}}
			}
			packed, _ := m.Pack()
			conn.WriteTo(packed, client)
		}
	}()
	return resolverAt(conn.LocalAddr().String(), "")
}

func TestFailedQueryKeepsItsFamily(t *testing.T) {
	f := func(broken dnsmessage.Type, code dnsmessage.RCode, previous, want string) {
		t.Helper()
		got, err := lookUpHost(t.Context(), dualStackResolver(t, broken, code), "app.test.", ParseAddresses(strings.Fields(previous)))
		slices.SortFunc(got, netip.Addr.Compare)
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("%v gets %v after %q: got %v and error %v, want %s", broken, code, previous, got, err, want)
		}
	}
	f(dnsmessage.TypeA, dnsmessage.RCodeServerFailure, "127.0.0.9 ::9", "[127.0.0.9 ::1]")
	f(dnsmessage.TypeAAAA, dnsmessage.RCodeRefused, "127.0.0.9 ::9", "[127.0.0.1 ::9]")
	f(dnsmessage.TypeAAAA, dnsmessage.RCodeServerFailure, "", "[127.0.0.1]")
	f(dnsmessage.TypeA, dnsmessage.RCodeSuccess, "127.0.0.9 ::9", "[::1]")
}
