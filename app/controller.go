package app

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"weir/admin"
	"weir/config"
	"weir/gateway/caching"
	"weir/gateway/explain"
	"weir/gateway/pace"
	"weir/gateway/policy"
	"weir/gateway/pool"
)

// controller is what the admin API sees of the gateway.
type controller struct{ a *app }

func (c controller) Routes() any  { return explain.Routes(c.a.gw.Snapshot()) }
func (c controller) Cluster() any { return c.a.fleet.View() }
func (c controller) Pools() any   { return c.a.gw.Snapshot().Pools.Views() }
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

func (c controller) Drain(pool, endpoint string) error   { return c.drain(pool, endpoint, true) }
func (c controller) Undrain(pool, endpoint string) error { return c.drain(pool, endpoint, false) }

func (c controller) drain(pool, endpoint string, drain bool) error {
	return notFound(c.a.gw.Snapshot().Pools.DrainEndpoint(pool, endpoint, drain))
}

// notFound says it in the API's words if err is that something is unknown.
func notFound(err error) error {
	if errors.Is(err, pool.ErrUnknown) || errors.Is(err, policy.ErrUnknown) {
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

func (c controller) Reload(who string) (any, error) { return c.a.reload(who) }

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

func (c controller) Backpressure() any {
	var section any = struct{}{}
	b := c.a.conf.Load().Backpressure
	if b != nil {
		section = b.View()
	}
	c.a.loading.Lock()
	keys := slices.Sorted(maps.Keys(c.a.overlay))
	c.a.loading.Unlock()
	view, err := joinObjects(section, struct {
		Enabled bool        `json:"enabled"`
		ByAPI   []string    `json:"by_api"`
		Load    any         `json:"load"`
		Queues  any         `json:"queues"`
		Shaping []pace.View `json:"shaping,omitempty"`
	}{b != nil, append([]string{}, keys...), c.a.gw.Pools.Load.View(), c.a.gw.Snapshot().Pools.Queues(), c.a.gw.Snapshot().Shaping.Views()})
	if err != nil {
		return map[string]string{"error": err.Error()}
	}
	return view
}

// joinObjects returns one JSON object with the members of a, then those of b, which must have some.
func joinObjects(a, b any) (json.RawMessage, error) {
	first, errA := json.Marshal(a)
	second, errB := json.Marshal(b)
	if err := cmp.Or(errA, errB); err != nil || len(first) == len("{}") {
		return second, err
	}
	return slices.Concat(first[:len(first)-1], []byte(","), second[1:]), nil
}

// SetBackpressure lays keys over those of the file and of earlier calls.
func (c controller) SetBackpressure(_ string, body []byte) (any, error) {
	if _, err := config.ParseBackpressure(body); err != nil {
		return nil, err
	}
	var keys map[string]json.RawMessage
	if err := json.Unmarshal(body, &keys); err != nil {
		return nil, config.Faults{{File: "body", Line: 1, Col: 1, Message: "the body is not a JSON object: " + err.Error()}}
	}
	a := c.a
	a.loading.Lock()
	old := a.overlay
	a.overlay = map[string]json.RawMessage{}
	maps.Copy(a.overlay, old)
	maps.Copy(a.overlay, keys)
	err := a.apply(a.base, a.extras)
	if err != nil {
		a.overlay = old
	}
	a.loading.Unlock()
	if err != nil {
		return nil, err
	}
	return c.Backpressure(), nil
}

// DropBackpressure removes the keys that were set through the API.
func (c controller) DropBackpressure(string) (any, error) {
	a := c.a
	a.loading.Lock()
	old, base := a.overlay, a.base
	a.overlay = nil
	if conf, err := a.source.Load(); err == nil { // it may be there in vain since it was changed under the overlay
		base = conf
	}
	err := a.apply(base, a.extras)
	if err != nil {
		a.overlay = old
		err = fmt.Errorf("%w: %w", admin.ErrConflict, err)
	}
	a.loading.Unlock()
	if err != nil {
		return nil, err
	}
	return c.Backpressure(), nil
}
