package accesslog

import (
	"strings"
	"time"
)

// Fields that only this package reads.
const (
	requestLine Field = "request"
	date        Field = ".date"
	sampleRate  Field = ".sample_rate"
	sequence    Field = ".sequence" // counts the server's requests
	message     Field = ".message"
)

// meaning is what a column's name says about its values.
type meaning struct {
	field Field
	rank  int                 // among a field's columns, the lowest rank with a value wins
	unit  time.Duration       // of a duration; 0 leaves it to the format
	start bool                // the time is the request's start in every format
	cut   func([]byte) []byte // finds the field in the value; may be nil
}

// meanings holds the known names of columns, JSON members and nginx variables, folded.
var meanings = func() map[string]meaning {
	all := map[string]meaning{}
	add := func(m meaning, names string) {
		for name := range strings.FieldsSeq(names) {
			m.rank = len(all) + 1
			all[fold(name)] = m
		}
	}
	add(meaning{field: Time, start: true}, "start_time StartUTC StartLocal started_at requestTimeEpoch EdgeStartTimestamp apache_time")
	add(meaning{field: Time}, "msec ts timestamp time time_iso8601 time_local datetime")
	add(meaning{field: date}, "date")
	add(meaning{field: Duration, unit: time.Microsecond}, "duration_us")
	add(meaning{field: Duration, unit: time.Nanosecond}, "duration_ns")
	add(meaning{field: Duration, unit: time.Millisecond}, "duration_ms latency_ms latencies.request responseLatency")
	add(meaning{field: Duration, unit: time.Second}, "request_time duration_s")
	add(meaning{field: Duration}, "duration time-taken")
	add(meaning{field: Status}, "status status_code response_code response.status DownstreamStatus sc-status http_status EdgeResponseStatus")
	add(meaning{field: IP, cut: address}, `ip client_ip request.client_ip ClientHost remote_addr remote_ip request.remote_ip
		request.remote_addr c-ip source_ip ip_address client ClientAddr downstream_remote_address downstream_remote_address_without_port`)
	add(meaning{field: IP, cut: beforePort}, "client_and_port")
	add(meaning{field: User}, "user remote_user user_id username ClientUsername cs-username consumer.username consumer.id authenticated_entity.id")
	add(meaning{field: Method}, "method request_method request.method httpMethod cs-method ClientRequestMethod")
	add(meaning{field: Host, cut: address}, "host http_host request.host RequestHost authority x-host-header cs-host vhost server_name domainName ClientRequestHost")
	add(meaning{field: Query, cut: bareQuery}, "query args query_string cs-uri-query")
	add(meaning{field: requestLine}, "request request_line")
	add(meaning{field: Path, cut: pathOf}, "request_uri request.uri path RequestPath uri url cs-uri-stem resourcePath ClientRequestURI")
	add(meaning{field: Route}, "route")
	add(meaning{field: Cost}, "cost")
	add(meaning{field: BytesIn}, "bytes_in content_length bytes_read bytes_received RequestContentSize request_length request.size cs-bytes")
	add(meaning{field: BytesOut}, "bytes_out body_bytes_sent bytes_sent DownstreamContentSize responseLength response.size sc-bytes size bytes")
	add(meaning{field: UserAgent}, "user_agent agent ua ClientRequestUserAgent")
	add(meaning{field: Referer}, "referer referrer")
	add(meaning{field: Forwarded}, "x_forwarded_for forwarded_for xff proxy_add_x_forwarded_for")
	add(meaning{field: sampleRate}, "sample_rate")
	add(meaning{field: sequence}, "RequestCount")
	add(meaning{field: message}, "msg message level")
	return all
}()

// families are the prefixes that stand before the name of a header, cookie, parameter or dimension.
var families = []struct {
	prefix string
	field  func(string) Field
}{
	{"http_", Header}, {"header:", Header}, {"request.headers.", Header}, {"headers.", Header}, {"request_", Header}, {"cs(", Header},
	{"cookie_", Cookie}, {"cookie:", Cookie}, {"arg_", Param}, {"query:", Param}, {"dimensions.", Dimension},
}

var punctuation = strings.NewReplacer("_", "", "-", "", " ", "", "\u00a0", "", "@", "", "$", "")

// fold makes client_ip, clientIP and "Client IP" the same name.
func fold(name string) string { return punctuation.Replace(strings.ToLower(name)) }

func meaningOf(name string) meaning {
	if name == "requestTime" { // API Gateway's time folds to nginx's duration
		name = "apache_time"
	}
	if m, ok := meanings[fold(name)]; ok {
		return m
	}
	m := meaning{field: Dimension(name), rank: len(meanings) + 1}
	for _, f := range families {
		if n := len(f.prefix); len(name) > n && strings.EqualFold(name[:n], f.prefix) {
			m.field = f.field(strings.TrimSuffix(name[n:], ")"))
		}
	}
	if m.field == Host {
		m.cut = address
	}
	return m
}

// parts returns m and the other fields that its values contain.
func (m meaning) parts() []meaning {
	part := func(f Field, cut func([]byte) []byte) meaning { return meaning{field: f, rank: m.rank, cut: cut} }
	switch m.field {
	case requestLine:
		return []meaning{m, part(Method, methodOf),
			part(Path, func(b []byte) []byte { return pathOf(targetOf(b)) }),
			part(Query, func(b []byte) []byte { return queryOf(targetOf(b)) })}
	case Path:
		return []meaning{m, part(Query, queryOf)}
	case Forwarded:
		return []meaning{m, {field: IP, rank: len(meanings) + 1, cut: address}}
	}
	return []meaning{m}
}
