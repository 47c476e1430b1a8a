package client

import (
	"testing"

	"weir/internal/config"
	"weir/internal/telemetry"
)

func TestCallsLiftOnlyDefaultLimits(t *testing.T) {
	for _, c := range []struct {
		limits, route        string
		perMessage, mayPause bool
	}{
		{"", "", true, true},
		{"body: 10MiB", "", false, true},
		{"", "body: 10MiB", false, true},
		{"body_min_rate: 1KiB", "", true, false},
		{"body_min_rate: 0", "", true, true},
		{"body_grace: 5s", "", true, false},
		{"", "body_min_rate: 1KiB", true, false},
		{"", "body_timeout: 60s", true, false},
	} {
		text := "listeners: [{name: web, address: ':80', limits: {" + c.limits + "}}]\n" +
			"pools: [{name: a, endpoints: [{address: '127.0.0.1:1'}]}]\nroutes: [{name: a, pool: a, " + c.route + "}]"
		conf, err := config.Parse("test.yaml", []byte(text), func(string) (string, bool) { return "", false })
		if err != nil {
			t.Fatal(err)
		}
		x := new(Exchange)
		x.ch = new(channel)
		x.Listener = Compile(conf, telemetry.NewHub())["web"]
		x.UseRoute(&conf.Routes[0])
		if x.mayPause() || x.downloadAllowance() == callPause {
			t.Errorf("%+v: an ordinary request may pause", c)
		}
		x.LimitEachMessage([]byte{0, 0, 0, 0, 1, 'a'})
		x.AllowSlowReading()
		if x.mayPause() != c.mayPause || (x.downloadAllowance() == callPause) != c.mayPause {
			t.Errorf("%+v: mayPause is %v, and the download has %+v", c, x.mayPause(), x.downloadAllowance())
		}
		if (x.BodyLimit() == 0) != c.perMessage {
			t.Errorf("%+v: the body's limit is %d", c, x.BodyLimit())
		}
		if _, err := x.scanMessages([]byte{0, 1, 0, 0, 0}); (err != nil) != c.perMessage {
			t.Errorf("%+v: a message of 16 MiB got %v", c, err)
		}
		if x.mayPause() {
			t.Errorf("%+v: the client may pause within a message", c)
		}
	}
}
