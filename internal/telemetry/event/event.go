// Package event defines the gateway's CloudEvents, their types, and filters by type.
package event

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// MediaType is the content type of one event as JSON.
const MediaType = "application/cloudevents+json"

// The types of events. docs/events.md describes their data.
const (
	LimitReached       = "weir.limit.reached"
	PenaltyImposed     = "weir.penalty.imposed"
	PenaltyLifted      = "weir.penalty.lifted"
	BreakerOpened      = "weir.breaker.opened"
	BreakerClosed      = "weir.breaker.closed"
	EndpointOut        = "weir.endpoint.out"
	EndpointBack       = "weir.endpoint.back"
	ConfigChanged      = "weir.config.changed"
	CertificateRenewed = "weir.certificate.renewed"
	UsageMinute        = "weir.usage.minute"
	InvoiceClosed      = "weir.invoice.closed"
	CustomerCreated    = "weir.customer.created"
	CustomerChanged    = "weir.customer.changed"
	CustomerDeleted    = "weir.customer.deleted"
	KeyCreated         = "weir.key.created"
	KeyChanged         = "weir.key.changed"
	KeyRevoked         = "weir.key.revoked"
	KeysImported       = "weir.key.imported"
	KeyExpired         = "weir.key.expired"
	LimitEnded         = "weir.limit.ended"
	QuotaThreshold     = "weir.quota.threshold"
	TopUpCreated       = "weir.topup.created"
	TopUpCanceled      = "weir.topup.canceled"
)

var types = []string{
	LimitReached, BreakerOpened, BreakerClosed, EndpointOut, EndpointBack, ConfigChanged, CertificateRenewed, UsageMinute, InvoiceClosed,
	CustomerCreated, CustomerChanged, CustomerDeleted, KeyCreated, KeyChanged, KeyRevoked, KeysImported,
	KeyExpired, LimitEnded, QuotaThreshold, TopUpCreated, TopUpCanceled, PenaltyImposed, PenaltyLifted,
}

// Event is a CloudEvent 1.0 with the partitioning extension.
type Event struct {
	SpecVersion string          `json:"specversion" doc:"The CloudEvents version. Always 1.0."`
	ID          string          `json:"id" doc:"The event's ID. Use it to detect duplicate deliveries."`
	Source      string          `json:"source" doc:"The event's origin: a path that ends with the gateway's name, or /weir for fleet-wide events."`
	Type        string          `json:"type" doc:"The event type, such as weir.limit.reached."`
	Subject     string          `json:"subject,omitempty" doc:"What the event is about, such as a customer's name."`
	Time        time.Time       `json:"time" doc:"When the event occurred."`
	Key         string          `json:"partitionkey" doc:"The key used to partition events, which is also the Kafka record key."`
	ContentType string          `json:"datacontenttype" doc:"The media type of the payload. Always application/json."`
	Data        json.RawMessage `json:"data" doc:"The event's payload. See docs/events.md for the fields of each event type."`
}

// JSON returns the event in the structured format. It copies Data unchecked.
func (e Event) JSON() []byte {
	data := e.Data
	e.Data = nil
	text, err := json.Marshal(e)
	if err != nil {
		panic("BUG: an event is not JSON: " + err.Error())
	}
	if data == nil {
		return text
	}
	return slices.Concat(bytes.TrimSuffix(text, []byte("null}")), data, []byte("}"))
}

// Parse is the reverse of JSON. It does not scan the data, which is most of an event. Data points into text.
func Parse(text []byte) (e Event, err error) {
	head, data, _ := bytes.Cut(text, []byte(`,"data":`)) // inside a string, the quotes would be escaped
	e.Data = bytes.TrimSuffix(data, []byte("}"))
	err = json.Unmarshal(append(slices.Clip(head), '}'), &e)
	return e, err
}

// Filter selects types by patterns such as breaker.*, in any letter case and with or without "weir.". An empty filter selects all.
type Filter []string

// Match reports whether the filter selects a type.
func (f Filter) Match(eventType string) bool {
	return len(f) == 0 || slices.ContainsFunc(f, func(pattern string) bool {
		matched, _ := path.Match("weir."+strings.TrimPrefix(strings.ToLower(pattern), "weir."), eventType)
		return matched
	})
}

// Check returns an error for the first pattern that selects nothing.
func (f Filter) Check() error {
	for _, pattern := range f {
		if !slices.ContainsFunc(types, Filter{pattern}.Match) {
			return fmt.Errorf("%.50q is not an event type: use %s, or a pattern such as breaker.*", pattern, strings.ReplaceAll(strings.Join(types, ", "), "weir.", ""))
		}
	}
	return nil
}
