package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/base/backoff"
)

const (
	dnsTimeout      = 5 * time.Second // for the records, and again for all their targets
	parallelLookups = 16
	maxWeight       = 1000
)

// SRVOptions describes a set of SRV records.
type SRVOptions struct {
	Name       string
	Nameserver string // IP:port; empty for the system's
	Refresh    time.Duration
}

// SRV returns a source that polls SRV records (RFC 2782), and resolves their targets.
func SRV(o SRVOptions) Source {
	s := &srv{SRVOptions: o, query: o.Name, recordResolver: net.DefaultResolver, targetResolver: net.DefaultResolver}
	if o.Nameserver != "" {
		s.query = strings.TrimSuffix(o.Name, ".") + "."    // the system's search list is not meant for this server
		s.recordResolver = resolverAt(o.Nameserver, "tcp") // by UDP, Consul leaves records out without saying so
		s.targetResolver = resolverAt(o.Nameserver, "")
	}
	return s
}

// resolverAt returns a resolver that asks one server. Without a network, it uses UDP, and TCP for truncated answers.
func resolverAt(server, network string) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, usual, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, cmp.Or(network, usual), server)
	}}
}

type srv struct {
	SRVOptions
	query          string
	recordResolver *net.Resolver
	targetResolver *net.Resolver
}

func (s *srv) String() string { return "SRV " + s.Name }

func (s *srv) follow(ctx context.Context, w *Watcher) {
	retry := backoff.Backoff{Min: minRetry, Max: min(maxRetry, s.Refresh)}
	for {
		s.poll(ctx, w)
		pause := backoff.Between(s.Refresh*9/10, s.Refresh)
		if w.State().Problem == "" {
			retry.Reset()
		} else {
			pause = retry.Next()
		}
		if !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

func (s *srv) poll(ctx context.Context, w *Watcher) {
	records, err := s.records(ctx)
	switch {
	case isNotFound(err):
		w.found(answer{whyEmpty: "DNS record not found"})
	case err != nil && len(records) == 0: // with records, the error is about others that are malformed
		w.failed(s.explain(err))
	default:
		w.found(s.resolveTargets(ctx, records, w.State().Endpoints))
	}
}

func (s *srv) records(ctx context.Context) ([]*net.SRV, error) {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	return confirmed(s.recordResolver, func(r *net.Resolver) ([]*net.SRV, error) {
		_, records, err := r.LookupSRV(ctx, "", "", s.query)
		return records, err
	})
}

// explain corrects the server in an error: package net names the system's, whichever was asked.
func (s *srv) explain(err error) error {
	if dnsError, ok := errors.AsType[*net.DNSError](err); ok && s.Nameserver != "" {
		return fmt.Errorf("lookup %s on %s: %s", dnsError.Name, s.Nameserver, dnsError.Err)
	}
	return err
}

// resolveTargets turns records into endpoints. A target that can't be looked up keeps its addresses in previous.
func (s *srv) resolveTargets(ctx context.Context, records []*net.SRV, previous []Endpoint) answer {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	records = slices.DeleteFunc(records, func(r *net.SRV) bool { return r.Target == "." || r.Port == 0 }) // "not offered"
	addresses := make([][]netip.Addr, len(records))
	failures := make([]error, len(records))
	slots := make(chan struct{}, parallelLookups)
	var lookups sync.WaitGroup
	for i, record := range records {
		slots <- struct{}{}
		lookups.Go(func() {
			defer func() { <-slots }()
			addresses[i], failures[i] = s.resolve(ctx, record.Target, previous)
		})
	}
	lookups.Wait()

	a := answer{whyEmpty: "none of the SRV targets resolves to an address"}
	weights := scaleWeights(records)
	for i, record := range records {
		host := strings.TrimSuffix(record.Target, ".")
		if err := failures[i]; err != nil && !isNotFound(err) {
			a.doubt = cmp.Or(a.doubt, s.explain(err))
			addresses[i] = addressesOf(host, previous)
		}
		for _, address := range addresses[i] {
			a.endpoints = append(a.endpoints, Endpoint{
				Address:  netip.AddrPortFrom(address.Unmap(), record.Port),
				Host:     host,
				Weight:   max(1, weights[i]/len(addresses[i])),
				Priority: int(record.Priority),
			})
		}
	}
	return a
}

// resolve returns a target's addresses of one family, so that a dual-stack server counts once.
func (s *srv) resolve(ctx context.Context, target string, previous []Endpoint) ([]netip.Addr, error) {
	all, err := lookUpHost(ctx, s.targetResolver, target, addressesOf(strings.TrimSuffix(target, "."), previous))
	wantIPv4 := !hasOnlyIPv6()
	isUnwanted := func(a netip.Addr) bool { return a.Unmap().Is4() != wantIPv4 }
	if wanted := slices.DeleteFunc(slices.Clone(all), isUnwanted); len(wanted) > 0 {
		return wanted, nil
	}
	return all, err
}

func addressesOf(host string, endpoints []Endpoint) (addresses []netip.Addr) {
	for _, e := range endpoints {
		if e.Host == host && !slices.Contains(addresses, e.Address.Addr()) {
			addresses = append(addresses, e.Address.Addr())
		}
	}
	return addresses
}

// scaleWeights returns the records' weights, scaled so that the highest of each priority is maxWeight.
func scaleWeights(records []*net.SRV) []int {
	highest := map[uint16]int{}
	for _, r := range records {
		highest[r.Priority] = max(highest[r.Priority], int(r.Weight))
	}
	weights := make([]int, len(records))
	for i, r := range records {
		weights[i] = maxWeight // if all are 0, they are equal
		if top := highest[r.Priority]; top > 0 {
			weights[i] = int(r.Weight) * maxWeight / top
		}
	}
	return weights
}
