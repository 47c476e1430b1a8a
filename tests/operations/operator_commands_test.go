package operations

import (
	"fmt"
	"testing"

	"weir/tests/harness"
)

// An operator finds the server that sometimes returns 500, drains it and brings it back.
func TestOperatorFindsAndDrainsAServer(t *testing.T) {
	t.Parallel()
	const conf = `
listeners:
  - {name: web, address: "127.0.0.1:8000"}
  - {name: good, address: "127.0.0.1:9001"}
  - {name: bad, address: "127.0.0.1:9002"}
  - {name: secure, address: "127.0.0.1:8443", tls: true}
tls: {certificates: [{cert: api.pem, key: api.key}]}
pools: [{name: api, balance: round_robin, endpoints: [{address: "127.0.0.1:9001"}, {address: "127.0.0.1:9002"}]}]
routes:
  - {name: api, match: {listeners: [web], internal: false}, pool: api}
  - {name: bad, match: {listeners: [bad], path: /broken, internal: false}, respond: {status: 500}}
  - {name: good, respond: {body: ok}}
`
	term := harness.OwnHost(t, conf)
	term.Run(harness.ExampleFiles, 0)
	term.Start("weir run", "msg=ready")
	firstServerIs := func(pattern string) string {
		return fmt.Sprintf(`for _ in $(seq 50); do curl -s 'localhost:8000/{broken,broken,a,b,c,d}' >/dev/null
			weir pools | sed -n 2p | tr -s ' ' | grep -E '%s' && exit; sleep 0.2; done; weir pools; exit 1`, pattern)
	}
	term.Run(firstServerIs(`^api 127.0.0.1:9002 healthy closed \S+ [1-9][0-9]%`), 0)
	term.Run("weir pools drain api 127.0.0.1:9002 && curl -fs 'localhost:8000/broken?[1-4]'", 0, "is draining", "okokokok")
	term.Run("weir pools drain api 127.0.0.1:9001", 0, "no other healthy endpoint")
	term.Run("weir pools ready api 127.0.0.1:9001 && curl -fs localhost:8000", 0, "back in service", "ok")
	term.Run("weir routes | tr -s ' '", 0, "secure 127.0.0.1:8443 HTTP/1.1, HTTP/2 with TLS", "localhost ", "(in 365 days) api.pem")
	term.Run("weir backpressure --json", 0, `"pool": "api"`)
}
