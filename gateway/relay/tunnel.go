package relay

import (
	"bytes"
	"cmp"

	"weir/gateway/relay/tunnel"
	"weir/internal/net/http1"
)

func (r *Relay) place() tunnel.Place {
	return tunnel.Place{Listener: r.Client.Listener.Name, Route: r.route.Conf.Name, Server: r.Visit.Server()}
}

// tunnel sends the 101, and then relays bytes both ways until the tunnel ends.
func (r *Relay) tunnel() {
	c, v, stream := r.Client, r.Visit, &r.route.Conf.Stream
	v.BecomeTunnel(v.HeadAt)
	head := r.copyHead(&r.Route.Reports, false)
	r.AddServiceFields(head)
	v.AddCookie(head)
	near, early, err := c.Switch(head)
	if !r.sent(err) {
		return
	}
	protocol, _ := c.Head.Get(http1.Upgrade)
	o := tunnel.Options{Place: r.place(), Client: near, Endpoint: &r.conn.Conn, FromClient: early, FromEndpoint: bytes.Clone(r.conn.Buffered()),
		Upload: &r.Upload, Download: &r.Download, Stats: &r.route.Metrics.Tunnels, WebSocket: http1.EqualFold(protocol, "websocket"), KillClient: c.Kill,
		Began: v.Begun, Idle: *cmp.Or(stream.IdleTimeout, &c.Listener.Limits.IdleTimeout), Lifetime: stream.MaxLifetime, OnBytes: r.Bill.Progress}
	if total := v.Pool.Conf.Timeout.Total; total > 0 && (o.Lifetime == 0 || total < o.Lifetime) {
		o.Lifetime = total
	}
	if o.WebSocket {
		o.Limits = r.socketLimits()
	}

	// A tunnel may live for days, so it lets go of its buffers unless the bill still needs the heads.
	r.head, r.kept = http1.Head{}, nil
	detaches := !r.Bill.WantsResponse()
	if detaches {
		r.Request.Detach()
	}
	r.permit.HoldAt(r.Tunnels, r.Client.Listener.CurrentName(), r.Request, nil) // with the views that last
	o.Permit = &r.permit
	if detaches {
		c.ReleaseBuffer()
		r.conn.Shrink()
	}
	r.Bill.Progress(0, 0)
	r.Result = r.Tunnels.Run(o)
	r.Bill.Tunneled(r.BytesIn)
	r.Bill.Correct(r.BytesOut, true)
	r.release(false)
}

// socketLimits returns the limits on a WebSocket's messages, or nil if it has none.
func (r *Relay) socketLimits() *tunnel.Limits {
	stream := r.Bill.BeginWebSocket()
	if stream == nil {
		return nil
	}
	return &tunnel.Limits{
		In:       &stream.In,
		Out:      &stream.Out,
		WasReset: func() bool { return r.Client.WasReset() || r.conn.WasReset() },
		MayPause: r.mayPause,
	}
}
