package servers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// KnotSecret is that of the TSIG key "weir", which may update TXT records.
const KnotSecret = "c2VjcmV0LW9mLXRoZS10ZXN0cy1uYW1lLXNlcnZlciE="

// Knot is the primary name server of the zone weir.test, whose names all lead to 127.0.0.1.
type Knot struct{ *process }

// StartKnot returns a server whose zone also has these lines.
func StartKnot(t testing.TB, records ...string) *Knot {
	k := &Knot{newProcess(t)}
	zone := "$TTL 1\n@ SOA ns ops 1 60 60 600 1\n@ NS ns\n@ A 127.0.0.1\nns A 127.0.0.1\n* A 127.0.0.1\n" + strings.Join(records, "\n") + "\n"
	must(t, os.WriteFile(filepath.Join(k.dir, "weir.test.zone"), []byte(zone), 0o600))
	must(t, os.WriteFile(filepath.Join(k.dir, "knot.conf"), fmt.Appendf(nil, `
server:
  listen: %[1]s
  rundir: %[2]s
database:
  storage: %[2]s
key:
  - id: weir
    algorithm: hmac-sha256
    secret: %[3]s
acl:
  - id: acme
    key: weir
    action: update
    update-type: TXT
zone:
  - domain: weir.test
    storage: %[2]s
    acl: acme
`, strings.Replace(k.Addr, ":", "@", 1), k.dir, KnotSecret), 0o600))
	k.args = []string{"knotd", "-c", "knot.conf"}
	k.launch()
	t.Cleanup(k.Kill)
	k.await(func() bool {
		response, err := k.query("weir.test.", dns.TypeSOA)
		return err == nil && len(response.Answer) > 0
	})
	return k
}

func (k *Knot) query(name string, kind uint16) (*dns.Msg, error) {
	client := dns.Client{Net: "tcp", Timeout: time.Minute}
	response, _, err := client.Exchange(new(dns.Msg).SetQuestion(name, kind), k.Addr)
	return response, err
}

// TXT returns the values of a name's TXT records.
func (k *Knot) TXT(name string) (values []string) {
	response, err := k.query(dns.Fqdn(name), dns.TypeTXT)
	must(k.t, err)
	for _, record := range response.Answer {
		if txt, ok := record.(*dns.TXT); ok {
			values = append(values, txt.Txt...)
		}
	}
	return values
}
