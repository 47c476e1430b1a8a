package app

import (
	"errors"
	"fmt"
	"net/http"

	"weir/admin"
	"weir/config"
	"weir/gateway"
)

// controller is what the admin API sees of the gateway.
type controller struct{ a *app }

func (c controller) Routes() any  { return c.a.gw.Snapshot().Routes() }
func (c controller) Cluster() any { return c.a.fleet.View() }
func (c controller) Pools() any   { return c.a.gw.Pools() }
func (c controller) Config() any  { return c.a.conf.Load().Redacted() }

func (c controller) Ready() (bool, string) {
	why := c.a.gw.Unready()
	return why == "", why
}

func (c controller) Explain(r admin.ExplainRequest) (any, error) {
	h := http.Header{}
	for name, values := range r.Headers {
		for _, v := range values {
			h.Add(name, v)
		}
	}
	return c.a.gw.Explain(c.a.gw.Snapshot(), gateway.Question{Method: r.Method, URL: r.URL, Header: h, Remote: r.Remote})
}

func (c controller) Drain(pool, endpoint string) error   { return c.drain(pool, endpoint, true) }
func (c controller) Undrain(pool, endpoint string) error { return c.drain(pool, endpoint, false) }

func (c controller) drain(pool, endpoint string, drain bool) error {
	return notFound(c.a.gw.DrainEndpoint(pool, endpoint, drain))
}

// notFound says it in the API's words if err is that something is unknown.
func notFound(err error) error {
	if errors.Is(err, gateway.ErrUnknown) {
		return fmt.Errorf("%w: %w", admin.ErrNotFound, err)
	}
	return err
}

func (c controller) Validate(name string, body []byte) (config.Faults, error) {
	conf, err := c.a.source.Parse(name, body)
	if err != nil {
		return nil, err
	}
	return Validate(conf)
}

func (c controller) Reload(who string) (any, error) { return c.a.reload(who) }

// RedisView is what GET /api/v1/redis shows.
type RedisView struct {
	Enabled bool              `json:"enabled"`
	Up      bool              `json:"up"`
	Mode    string            `json:"mode,omitempty"`
	Error   string            `json:"error,omitempty"`
	Servers []RedisServerView `json:"servers"`
}

type RedisServerView struct {
	Address  string `json:"address"`
	Up       bool   `json:"up"`
	Eviction string `json:"maxmemory_policy,omitempty"`
}

func (c controller) Redis() any {
	stats, enabled := c.a.gw.StoreStats()
	v := RedisView{enabled, stats.Up, stats.Mode, stats.Trouble, []RedisServerView{}}
	for _, s := range stats.Servers {
		v.Servers = append(v.Servers, RedisServerView{s.Address, s.Up, s.Eviction})
	}
	return v
}

// Purged is the answer to a purge.
type Purged struct {
	Purged int `json:"purged"` // answers that this gateway forgot
}

// Purge forgets answers, and has the other gateways do so.
func (c controller) Purge(_, by, value string) (any, error) {
	n, frame, err := c.a.gw.Purge(by, value)
	if err != nil {
		if errors.Is(err, gateway.ErrPurge) {
			err = fmt.Errorf("%w: %w", admin.ErrInvalid, err)
		}
		return nil, err
	}
	c.a.fleet.Purge(frame)
	return Purged{n}, nil
}
