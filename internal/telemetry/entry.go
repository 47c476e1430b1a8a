package telemetry

import (
	"net/netip"
	"strconv"
	"time"
)

// Entry is one request in the access log. Its strings may point into reused buffers, because Log copies them. Zero values are left out of
// the line, except in fields marked "always".
type Entry struct {
	Start    time.Time     // always; wall clock, when the request's header was complete
	Duration time.Duration // always; to the last byte of the response
	Upstream time.Duration // from Start to the response's header
	Upload   time.Duration // waited for the client's body
	Connect  time.Duration // the last attempt waited for a new connection
	Server   time.Duration // the last attempt waited for the response's header, once it was connected and the body had arrived
	Queue    time.Duration // waited for room
	Limit    time.Duration // waited for limits
	Pause    time.Duration // waited for a pool's pause to end
	Priority string        // if not the usual one

	Method, Host, Path, Proto string // Method and Path always; Path as the client sent it
	Query                     string // without the question mark; values of AccessLogOptions.SecretQuery are redacted
	Status                    int    // always; 0 if nothing was answered
	GRPC                      bool   // GRPCStatus is set
	GRPCStatus                int
	Route, Pool, Endpoint     string
	Policy, Reason            string   // the refusing policy, and the Weir-Reason token
	HasLimit                  bool     // whether LimitUnits is set
	LimitUnits                int64    // the limit that refused
	LimitWindow               string   // its window, if it has one
	Shadow                    []string // policies in shadow mode that would have refused; at most 32 are written
	RequestID, TraceID        string
	Auth                      string     // how the caller proved who it is, or anonymous
	Customer, Plan, KeyID     string     // of that caller
	Client                    netip.Addr // after the rules for trusted proxies
	BytesIn, BytesOut         int64      // always; of the bodies
	MessagesIn, MessagesOut   int64      // WebSocket messages, or events
	MessagePauses             int64      // number of times that a limit held messages back
	CloseCode                 int        // WebSocket close code (RFC 6455, section 7.4.1)
	Ended                     string     // why the gateway ended a tunnel or event stream
	IgnoredUpgrade            string     // protocol of an upgrade that was forwarded as an ordinary request
	Attempts                  int        // at upstreams
	Cache                     string     // a result label of weir_cache_requests_total
	UserAgent, Referer        string     // a query in Referer is redacted like Query
	TLS                       bool
	Dimensions                []EntryDimension // at most 32 are written
	Charges                   []EntryCharge    // likewise
	Cost                      int64            // always; units, as the books count them
	DelayedBy                 string           // the policy that made the request wait
	SampleRate                float64          // the chance that this line had of being written
	TraceSampled              bool             // written with TraceID: the trace is flagged as sampled, or spans were exported
	Error                     string           // what went wrong, in words
	Detail                    string           // why the request was refused, as the client was told
	Fields                    []EntryDimension // that the operator has added; a query in a value is redacted like Query
}

// EntryDimension is one of the request's dimensions. The caller hashes secret values.
type EntryDimension struct {
	Name, Value string
}

// EntryCharge is what one policy charged.
type EntryCharge struct {
	Policy string
	Units  int64
}

// Field length limits, in bytes before escaping.
const (
	maxPath       = 2048
	maxReferer    = 1024
	maxText       = 512 // user agent, error
	maxHost       = 256
	maxWord       = 128 // names, ids, method
	maxDimensions = 32
)

const redacted = "[redacted]"

// appendEntry appends e to dst as one JSON object and a newline.
func appendEntry(dst []byte, e *Entry, secretQuery secretParams) []byte {
	dst = append(dst, `{"time":"`...)
	dst = appendTime(dst, e.Start)
	dst = append(dst, '"')
	if e.Client.IsValid() {
		dst = append(dst, `,"client":"`...)
		dst = e.Client.Unmap().WithZone("").AppendTo(dst) // a zone could be text from the client
		dst = append(dst, '"')
	}
	dst = append(dst, `,"method":`...)
	dst = appendString(dst, e.Method, maxWord)
	dst = appendField(dst, `,"host":`, e.Host, maxHost)
	dst = append(dst, `,"path":`...)
	dst = appendString(dst, e.Path, maxPath)
	dst = appendField(dst, `,"query":`, redactQuery(e.Query, secretQuery), maxPath)
	dst = appendField(dst, `,"proto":`, e.Proto, maxWord)
	if e.TLS {
		dst = append(dst, `,"tls":true`...)
	}
	dst = appendInt(dst, `,"status":`, int64(e.Status))
	if e.GRPC {
		dst = appendInt(dst, `,"grpc_status":`, int64(e.GRPCStatus))
	}
	dst = appendMillis(dst, `,"duration_ms":`, e.Duration)
	dst = appendWait(dst, `,"upstream_ms":`, e.Upstream)
	dst = appendWait(dst, `,"upload_ms":`, e.Upload)
	dst = appendWait(dst, `,"connect_ms":`, e.Connect)
	dst = appendWait(dst, `,"server_ms":`, e.Server)
	dst = appendWait(dst, `,"queue_ms":`, e.Queue)
	dst = appendWait(dst, `,"pause_ms":`, e.Pause)
	dst = appendWait(dst, `,"limit_wait_ms":`, e.Limit)
	dst = appendInt(dst, `,"bytes_in":`, e.BytesIn)
	dst = appendInt(dst, `,"bytes_out":`, e.BytesOut)
	if e.MessagesIn != 0 || e.MessagesOut != 0 {
		dst = appendInt(dst, `,"messages_in":`, e.MessagesIn)
		dst = appendInt(dst, `,"messages_out":`, e.MessagesOut)
	}
	if e.MessagePauses != 0 {
		dst = appendInt(dst, `,"message_pauses":`, e.MessagePauses)
	}
	if e.CloseCode != 0 {
		dst = appendInt(dst, `,"close_code":`, int64(e.CloseCode))
	}
	dst = appendField(dst, `,"ended":`, e.Ended, maxWord)
	dst = appendField(dst, `,"ignored_upgrade":`, e.IgnoredUpgrade, maxWord)
	dst = appendField(dst, `,"route":`, e.Route, maxWord)
	dst = appendField(dst, `,"auth":`, e.Auth, maxWord)
	dst = appendField(dst, `,"customer":`, e.Customer, maxHost)
	dst = appendField(dst, `,"plan":`, e.Plan, maxWord)
	dst = appendField(dst, `,"key_id":`, e.KeyID, maxWord)
	dst = appendField(dst, `,"pool":`, e.Pool, maxWord)
	dst = appendField(dst, `,"endpoint":`, e.Endpoint, maxHost)
	if e.Attempts != 0 {
		dst = appendInt(dst, `,"attempts":`, int64(e.Attempts))
	}
	dst = appendField(dst, `,"cache":`, e.Cache, maxWord)
	dst = appendField(dst, `,"priority":`, e.Priority, maxWord)
	dst = appendField(dst, `,"policy":`, e.Policy, maxWord)
	if e.HasLimit {
		dst = appendInt(dst, `,"limit":`, e.LimitUnits)
		dst = appendField(dst, `,"limit_window":`, e.LimitWindow, maxWord)
	}
	if len(e.Shadow) > 0 {
		dst = appendShadow(dst, e.Shadow)
	}
	dst = appendField(dst, `,"reason":`, e.Reason, maxWord)
	dst = appendField(dst, `,"detail":`, e.Detail, maxText)
	dst = appendField(dst, `,"error":`, e.Error, maxText)
	dst = appendField(dst, `,"request_id":`, e.RequestID, maxWord)
	dst = appendField(dst, `,"trace_id":`, e.TraceID, maxWord)
	if e.TraceID != "" {
		dst = strconv.AppendBool(append(dst, `,"trace_sampled":`...), e.TraceSampled)
	}
	dst = appendField(dst, `,"user_agent":`, e.UserAgent, maxText)
	dst = appendField(dst, `,"referer":`, redactReferer(e.Referer, secretQuery), maxReferer)
	dst = appendAdded(dst, e.Fields, secretQuery)
	dst = appendDimensions(dst, e.Dimensions)
	dst = appendCharges(dst, e.Charges)
	dst = appendField(dst, `,"delayed_by":`, e.DelayedBy, maxWord)
	dst = appendInt(dst, `,"cost":`, e.Cost)
	if e.SampleRate != 0 {
		dst = strconv.AppendFloat(append(dst, `,"sample_rate":`...), e.SampleRate, 'f', -1, 32)
	}
	return append(dst, '}', '\n')
}

// appendField appends key, which holds its comma, quotes and colon, and s; nothing if s is empty.
func appendField(dst []byte, key, s string, limit int) []byte {
	if s == "" {
		return dst
	}
	return appendString(append(dst, key...), s, limit)
}

func appendInt(dst []byte, key string, n int64) []byte {
	return strconv.AppendInt(append(dst, key...), n, 10)
}

// appendWait is appendMillis, but it appends nothing if d is 0.
func appendWait(dst []byte, key string, d time.Duration) []byte {
	if d == 0 {
		return dst
	}
	return appendMillis(dst, key, d)
}

// appendMillis appends d in milliseconds with three decimals, cut. A negative d is written as 0.
func appendMillis(dst []byte, key string, d time.Duration) []byte {
	us := uint64(max(d, 0) / time.Microsecond)
	dst = strconv.AppendUint(append(dst, key...), us/1000, 10)
	us %= 1000
	return append(dst, '.', byte('0'+us/100), byte('0'+us/10%10), byte('0'+us%10))
}

// appendTime appends t in UTC as RFC 3339 with milliseconds.
func appendTime(dst []byte, t time.Time) []byte {
	t = t.UTC()
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	ms := t.Nanosecond() / 1e6
	year = min(max(year, 0), 9999)
	dst = appendTwo(appendTwo(dst, year/100), year%100)
	dst = appendTwo(append(dst, '-'), int(month))
	dst = appendTwo(append(dst, '-'), day)
	dst = appendTwo(append(dst, 'T'), hour)
	dst = appendTwo(append(dst, ':'), minute)
	dst = appendTwo(append(dst, ':'), second)
	return append(dst, '.', byte('0'+ms/100), byte('0'+ms/10%10), byte('0'+ms%10), 'Z')
}

func appendTwo(dst []byte, n int) []byte { return append(dst, byte('0'+n/10), byte('0'+n%10)) }

// appendAdded appends the fields that the operator has added.
func appendAdded(dst []byte, all []EntryDimension, secretQuery secretParams) []byte {
	if len(all) == 0 {
		return dst
	}
	sep := `,"fields":{`
	for _, f := range all[:min(len(all), maxDimensions)] {
		dst = append(dst, sep...)
		dst = appendString(dst, f.Name, maxWord)
		dst = append(dst, ':')
		dst = appendString(dst, redactReferer(f.Value, secretQuery), maxText)
		sep = ","
	}
	return append(dst, '}')
}

func appendDimensions(dst []byte, all []EntryDimension) []byte {
	if len(all) == 0 {
		return dst
	}
	sep := `,"dimensions":{`
	for _, d := range all[:min(len(all), maxDimensions)] {
		dst = append(dst, sep...)
		dst = appendString(dst, d.Name, maxWord)
		dst = append(dst, ':')
		dst = appendString(dst, d.Value, maxHost)
		sep = ","
	}
	return append(dst, '}')
}

func appendShadow(dst []byte, policies []string) []byte {
	sep := `,"shadow":[`
	for _, name := range policies[:min(len(policies), maxDimensions)] {
		dst = appendString(append(dst, sep...), name, maxWord)
		sep = ","
	}
	return append(dst, ']')
}

func appendCharges(dst []byte, all []EntryCharge) []byte {
	if len(all) == 0 {
		return dst
	}
	sep := `,"charges":{`
	for _, c := range all[:min(len(all), maxDimensions)] {
		dst, sep = appendInt(appendString(append(dst, sep...), c.Policy, maxWord), ":", c.Units), ","
	}
	return append(dst, '}')
}
