package app

import (
	"log/slog"
	"time"

	"weir/gateway"
	"weir/gateway/explain"
	"weir/internal/app/listeners"
	"weir/internal/config"
	"weir/internal/config/lint"
	"weir/internal/fleet"
	"weir/internal/telemetry"
)

// Validate returns the warnings of a configuration, or why a gateway cannot run it.
func Validate(conf *config.Config) (warnings config.Faults, err error) {
	if err := conf.CheckDataDir(); err != nil {
		return nil, err
	}
	snap, _, err := compile(conf)
	if err != nil {
		return nil, err
	}
	snap.Discard()
	return lint.Warnings(conf, time.Now()), nil
}

// compile checks what config cannot: it builds everything and starts nothing.
func compile(conf *config.Config) (*gateway.Snapshot, *gateway.Gateway, error) {
	if err := fleet.Check(conf); err != nil {
		return nil, nil, err
	}
	log := slog.New(slog.DiscardHandler)
	gw := gateway.New(gateway.Options{Hub: telemetry.NewHub(), Log: log})
	snap, err := gw.Compile(conf)
	if err != nil {
		return nil, nil, err
	}
	if err := listeners.CheckCertificates(conf); err != nil {
		snap.Discard()
		return nil, nil, err
	}
	return snap, gw, nil
}

// Explain reports what a freshly started gateway would do with a request.
func Explain(conf *config.Config, q explain.Question) (*explain.Explanation, error) {
	snap, gw, err := compile(conf)
	if err != nil {
		return nil, err
	}
	defer snap.Discard()
	gw.Customers.SetFile(conf.FileCustomers())
	e, err := explain.Request(gw, snap, q)
	if err != nil {
		return nil, err
	}
	const notProbed = "not probed"
	for _, p := range e.Pools {
		for i := range p.Endpoints {
			p.Endpoints[i].State = notProbed
			p.Endpoints[i].Verdict = notProbed
		}
	}
	return e, nil
}
