package dns01

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"weir/internal/base/backoff"
)

const (
	queryTimeout = 5 * time.Second
	checkEvery   = time.Second
	maxAliases   = 8
)

var errDeclined = errors.New("the server rejected the query")

// RecordName returns the name at which the authority looks for a domain's proof. It follows CNAME records, which delegate
// the challenge to another zone.
func (p *Publisher) RecordName(ctx context.Context, domain string) string {
	name := dns.Fqdn("_acme-challenge." + domain)
	for range maxAliases {
		_, parent, _ := strings.Cut(name, ".")
		servers := p.serversOf(ctx, parent)
		target := aliasOf(ctx, servers, name)
		// A wildcard's CNAME is no delegation: it stops applying once the name has a record of its own.
		if target == "" || target == aliasOf(ctx, servers, "*."+parent) {
			break
		}
		name = target
	}
	return name
}

// aliasOf returns the target of name's CNAME record at the first server that responds, or "".
func aliasOf(ctx context.Context, servers []string, name string) string {
	for _, server := range servers {
		records, err := query(ctx, "udp", server, name, dns.TypeCNAME)
		for _, r := range records {
			// The target becomes an argument of the user's command, so it must be a plain name.
			if alias, ok := r.(*dns.CNAME); ok && plainName.MatchString(alias.Target) {
				return dns.CanonicalName(alias.Target)
			}
		}
		if err == nil {
			break
		}
	}
	return ""
}

var plainName = regexp.MustCompile(`^\w[\w.-]*$`)

// serversOf returns the servers to ask about a name. By default they are those of its zone, because a resolver would cache
// that the record is missing.
func (p *Publisher) serversOf(ctx context.Context, name string) []string {
	if len(p.o.CheckServers) > 0 {
		return p.o.CheckServers
	}
	for _, start := range dns.Split(name) {
		found, _ := p.lookupNS(ctx, name[start:])
		var servers []string
		for _, ns := range found {
			servers = append(servers, p.addressOf(ns.Host))
		}
		// Only a zone's apex has name servers. But a resolver follows a CNAME, and then returns those of its target.
		if len(servers) > 0 && !disown(ctx, servers, name[start:]) {
			return servers
		}
	}
	return nil
}

// disown reports whether some of the servers respond, and none of them has a zone of this name.
func disown(ctx context.Context, servers []string, zone string) (responded bool) {
	for _, server := range servers {
		records, err := query(ctx, "udp", server, zone, dns.TypeSOA)
		if len(records) > 0 {
			return false
		}
		responded = responded || err == nil || errors.Is(err, errDeclined)
	}
	return responded
}

// await waits until every server has every record.
func (p *Publisher) await(ctx context.Context, records []Record) error {
	ctx, cancel := context.WithTimeout(ctx, p.o.Timeout)
	defer cancel()
	for _, r := range records {
		for err := p.check(ctx, r); err != nil; err = p.check(ctx, r) {
			if !backoff.Sleep(ctx, checkEvery) {
				return err
			}
		}
	}
	return nil
}

func (p *Publisher) check(ctx context.Context, r Record) error {
	servers := p.serversOf(ctx, r.Name)
	if len(servers) == 0 {
		return fmt.Errorf("no name server was found for %s", r.Name)
	}
	hasValue := func(record dns.RR) bool {
		txt, ok := record.(*dns.TXT)
		return ok && strings.Join(txt.Txt, "") == r.Value
	}
	for _, server := range servers {
		records, err := query(ctx, "udp", server, r.Name, dns.TypeTXT)
		if err != nil {
			return fmt.Errorf("querying %s for %s: %w", server, r.Name, err)
		}
		if !slices.ContainsFunc(records, hasValue) {
			return fmt.Errorf("%s does not have the new value of %s", server, r.Name)
		}
	}
	return nil
}

// query returns the records that have exactly this name and type. If UDP fails, it tries TCP.
func query(ctx context.Context, network, server, name string, kind uint16) ([]dns.RR, error) {
	response, err := exchange(ctx, &dns.Client{Net: network, Timeout: queryTimeout}, new(dns.Msg).SetQuestion(name, kind), server)
	switch {
	case network == "udp" && (err != nil || response.Truncated):
		return query(ctx, "tcp", server, name, kind)
	case err != nil:
		return nil, err
	case response.Rcode != dns.RcodeSuccess && response.Rcode != dns.RcodeNameError:
		return nil, fmt.Errorf("%w with %s", errDeclined, dns.RcodeToString[response.Rcode])
	}
	return slices.DeleteFunc(response.Answer, func(r dns.RR) bool {
		return r.Header().Rrtype != kind || !strings.EqualFold(r.Header().Name, name)
	}), nil
}

// exchange sends one message. Unlike the library's own call, it also returns when ctx is cancelled.
func exchange(ctx context.Context, client *dns.Client, request *dns.Msg, server string) (*dns.Msg, error) {
	conn, err := client.DialContext(ctx, server)
	if err != nil {
		return nil, err
	}
	closeConn := func() { _ = conn.Close() }
	defer closeConn()
	defer context.AfterFunc(ctx, closeConn)()
	response, _, err := client.ExchangeWithConnContext(ctx, request, conn)
	return response, err
}
