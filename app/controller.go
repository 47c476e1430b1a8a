package app

import (
	"errors"
	"fmt"
	"net/http"

	"weir/admin"
	"weir/config"
	"weir/gateway/caching"
	"weir/gateway/explain"
	"weir/gateway/policy"
)

// controller is what the admin API sees of the gateway.
type controller struct{ a *app }

func (c controller) Routes() any  { return explain.Routes(c.a.gw.Snapshot()) }
func (c controller) Cluster() any { return c.a.fleet.View(c.a.overview.Configs()) }
func (c controller) Pools() any   { return c.a.overview.Pools() }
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
	return explain.Request(c.a.gw, c.a.gw.Snapshot(), explain.Question{Method: r.Method, URL: r.URL, Header: h, Remote: r.Remote})
}

// notFound says it in the API's words if err is that something is unknown.
func notFound(err error) error {
	if errors.Is(err, policy.ErrUnknown) {
		return fmt.Errorf("%w: %w", admin.ErrNotFound, err)
	}
	return err
}

// Validate returns a configuration's warnings, or the reason why a gateway cannot run it.
func (c controller) Validate(name string, body []byte) (config.Faults, error) {
	conf, err := c.a.source.Parse(name, body)
	if err != nil {
		return nil, err
	}
	return Validate(conf)
}

func (c controller) Reload(w *admin.Write) (any, error) { return c.a.reloadFor(w) }

// RedisView is the response to GET /api/v1/redis.
type RedisView struct {
	Enabled bool              `json:"enabled"`
	Up      bool              `json:"up"`
	Mode    string            `json:"mode,omitempty"`
	Error   string            `json:"error,omitempty"`
	Servers []RedisServerView `json:"servers"`
}

// RedisServerView is one server in a RedisView.
type RedisServerView struct {
	Address  string `json:"address"`
	Up       bool   `json:"up"`
	Eviction string `json:"maxmemory_policy,omitempty"`
}

func (c controller) Redis() any {
	stats, enabled := c.a.gw.Policies.StoreStats()
	v := RedisView{enabled, stats.Up, stats.Mode, stats.Trouble, []RedisServerView{}}
	for _, s := range stats.Servers {
		v.Servers = append(v.Servers, RedisServerView{s.Address, s.Up, s.Eviction})
	}
	return v
}

// Purged is the response to a purge.
type Purged struct {
	Purged int `json:"purged"` // answers that this gateway forgot
}

// Purge removes cached responses here and on the other gateways.
func (c controller) Purge(_, by, value string) (any, error) {
	n, frame, err := c.a.gw.Cache.Purge(by, value)
	if err != nil {
		if errors.Is(err, caching.ErrPurge) {
			err = fmt.Errorf("%w: %w", admin.ErrInvalid, err)
		}
		return nil, err
	}
	c.a.fleet.Purge(frame)
	return Purged{n}, nil
}
