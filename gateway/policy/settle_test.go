package policy

import (
	"testing"

	"weir/internal/base/mono"
)

// sender is a client that has sent so many bytes of its body.
type sender struct {
	call
	sent int64
}

func (s *sender) BytesRead() int64 { return s.sent }

func TestUploadIsSettled(t *testing.T) {
	const yaml = oneRoute + "policies: [{name: p, algorithm: quota, window: month, limit: 1KiB, cost: 50, settle: request.bytes}]"
	answered := func(b *Bill) {
		b.Begin(200, nil)
		b.End(0)
	}
	aborted := func(b *Bill) { b.Unanswered(499, 0) }
	for _, c := range []struct {
		name         string
		ahead, later int64
		end          func(*Bill)
		want         int64
	}{
		{"read before the charge", 20, 0, answered, 20},
		{"streamed", 20, 300, answered, 320},
		{"aborted", 0, 300, aborted, 300},
		{"aborted below the estimate", 0, 10, aborted, 50},
	} {
		g := newRegistry(t, yaml)
		client := &sender{sent: c.ahead}
		var b Bill
		b.Charge(g.current.Load().ForRoute("all"), plain.request(g), client)
		if c.later > 0 {
			client.sent += c.later
			b.NoteUpload()
		}
		c.end(&b)
		b.Settle(mono.Now())
		expect(t, c.name, 1024-left(t, g, "p", plain), c.want)
	}
}
