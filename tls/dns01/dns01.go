// Package dns01 publishes the TXT records of ACME's DNS-01 challenge, by dynamic update (RFC 2136) or by a command.
// It adds and removes single values, so other records of the same name stay.
package dns01

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"weir/internal/base/program"
)

// Options says how records are published: by Command if there is one, or else at Nameserver.
type Options struct {
	Nameserver   string // host:port of the zone's primary server
	KeyName      string // the TSIG key's name
	KeySecret    string // in base64
	KeyAlgorithm string // empty is hmac-sha256

	Command []string // is run with three more arguments: present or cleanup, the record's name, and its value

	CheckServers []string      // host:port of the servers that must have a record; empty means the zone's name servers
	Timeout      time.Duration // for each change, and for the records to reach those servers; 0 is 2 minutes
}

// Record is one value of a TXT record.
type Record struct {
	Name  string `json:"name"` // ends in a dot
	Value string `json:"value"`
}

// The actions, as a command gets them.
const (
	present = "present"
	cleanup = "cleanup"
)

// Publisher changes records. It is safe for concurrent use.
type Publisher struct {
	o         Options
	log       *slog.Logger
	lookupNS  func(ctx context.Context, name string) ([]*net.NS, error)
	addressOf func(host string) string // of a name server
	turn      chan struct{}            // allows one change at a time, because a command may rewrite a whole zone
}

// New returns a publisher. It does not use the network.
func New(o Options, log *slog.Logger) *Publisher {
	o.Timeout = cmp.Or(o.Timeout, 2*time.Minute)
	o.KeyAlgorithm = cmp.Or(o.KeyAlgorithm, "hmac-sha256")
	return &Publisher{
		o:         o,
		log:       log,
		lookupNS:  net.DefaultResolver.LookupNS,
		addressOf: func(host string) string { return net.JoinHostPort(host, "53") },
		turn:      make(chan struct{}, 1),
	}
}

// Publish adds the records, and waits until the name servers have them. If they don't in time, it only logs a warning, because
// the authority may see other servers than this machine does. Call Remove afterwards, also after an error.
func (p *Publisher) Publish(ctx context.Context, records []Record) error {
	for _, r := range records {
		if err := p.change(ctx, present, r); err != nil {
			return fmt.Errorf("adding the TXT record %s: %w", r.Name, err)
		}
	}
	if err := p.await(ctx, records); err != nil && ctx.Err() == nil {
		p.log.Warn("the TXT record is not visible from this gateway, so validation may fail: "+
			"check tls.acme.dns.check_servers and tls.acme.dns.timeout", "error", err)
	}
	return ctx.Err()
}

// Remove deletes the records, and logs those that it can't delete.
func (p *Publisher) Remove(ctx context.Context, records []Record) {
	for _, r := range records {
		if err := p.change(ctx, cleanup, r); err != nil {
			p.log.Warn("cannot remove the TXT record for an ACME challenge", "name", r.Name, "error", err)
		}
	}
}

func (p *Publisher) change(ctx context.Context, action string, r Record) error {
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if len(p.o.Command) == 0 {
		return p.update(ctx, action, r)
	}
	argv := slices.Concat(p.o.Command, []string{action, r.Name, r.Value})
	stderr, err := program.Call{Argv: argv, Timeout: p.o.Timeout}.Run(ctx)
	if err != nil {
		p.log.Warn("the ACME DNS command failed", "program", argv[0], "stderr", stderr)
	}
	return err
}
