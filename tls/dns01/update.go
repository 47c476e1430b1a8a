package dns01

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/miekg/dns"
)

const (
	recordTTL = 10  // seconds
	tsigFudge = 300 // seconds that the clocks may differ
)

// update adds or removes a record by a signed dynamic update.
func (p *Publisher) update(ctx context.Context, action string, r Record) error {
	ctx, cancel := context.WithTimeout(ctx, p.o.Timeout)
	defer cancel()
	zone, err := p.zoneOf(ctx, r.Name)
	if err != nil {
		return err
	}
	header := dns.RR_Header{Name: r.Name, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: recordTTL}
	records := []dns.RR{&dns.TXT{Hdr: header, Txt: []string{r.Value}}}
	request := new(dns.Msg).SetUpdate(zone)
	if action == present {
		request.Insert(records)
	} else {
		request.Remove(records)
	}
	key := dns.CanonicalName(p.o.KeyName)
	request.SetTsig(key, dns.Fqdn(p.o.KeyAlgorithm), tsigFudge, time.Now().Unix())
	client := &dns.Client{Net: "tcp", Timeout: p.o.Timeout, TsigSecret: map[string]string{key: p.o.KeySecret}}
	response, err := exchange(ctx, client, request, p.o.Nameserver)
	if response == nil || response.Rcode == dns.RcodeSuccess {
		return err
	}
	code := response.Rcode
	if signature := response.IsTsig(); signature != nil && signature.Error != 0 {
		code = int(signature.Error)
	}
	advice := "check key_name, key_secret and key_algorithm, and that the key may update TXT records"
	if code == dns.RcodeBadTime {
		advice = "check the clocks on both machines"
	}
	return fmt.Errorf("%s refused to update zone %s with %s: %s", p.o.Nameserver, zone, dns.RcodeToString[code], advice)
}

// zoneOf asks the primary server for the closest zone that contains name.
func (p *Publisher) zoneOf(ctx context.Context, name string) (string, error) {
	for _, start := range dns.Split(name) {
		records, err := query(ctx, "tcp", p.o.Nameserver, name[start:], dns.TypeSOA)
		if len(records) > 0 {
			return name[start:], nil
		}
		if err != nil && !errors.Is(err, errDeclined) {
			return "", err
		}
	}
	return "", fmt.Errorf("%s has no zone for this name", p.o.Nameserver)
}
