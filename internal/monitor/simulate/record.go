package simulate

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/internal/base/credential"
	"weir/internal/base/printable"
	"weir/internal/monitor/simulate/accesslog"
	"weir/internal/net/http1"
	"weir/limiter"
)

// blocks holds the requests of one file, and grows without copying them.
type blocks [][]Request

func (b *blocks) add(r Request) {
	const blockLen = 1024
	if len(*b) == 0 || len((*b)[len(*b)-1]) == blockLen {
		*b = append(*b, make([]Request, 0, blockLen))
	}
	last := &(*b)[len(*b)-1]
	*last = append(*last, r)
}

// joinFiles puts the oldest file first, which leaves little to sort.
func joinFiles(files []blocks) []Request {
	files = slices.DeleteFunc(files, func(b blocks) bool { return len(b) == 0 })
	slices.SortStableFunc(files, func(a, b blocks) int { return cmp.Compare(a[0][0].At, b[0][0].At) })
	return slices.Concat(slices.Concat(files...)...)
}

// add records one request.
func (rd *reader) add(r *accesslog.Record) {
	rd.key, rd.lastKey = rd.lastKey[:0], rd.key
	for _, v := range r.Values {
		rd.key = limiter.AppendPart(rd.key, http1.View(v))
	}
	if rd.byStatus {
		rd.key = binary.AppendUvarint(rd.key, uint64(r.Status))
	}
	ask, known := rd.lastAsk, len(rd.asks) > 0 && bytes.Equal(rd.key, rd.lastKey) // clients send in runs
	if !known {
		ask, known = rd.asks[string(rd.key)]
	}
	if !known {
		if len(rd.asks) == maxRemembered {
			clear(rd.asks)
		}
		ask = rd.plan(r)
		rd.asks[string(rd.key)] = ask
	}
	rd.lastAsk = ask
	rd.files[len(rd.files)-1].add(Request{At: r.Time, Duration: r.Duration, Ask: ask, Failed: r.Status >= 400})
	if rd.unrouted[ask] {
		rd.skipped++
	}
	rd.habits[rd.Asks[ask].Sender].vote(r)
}

// plan returns the Ask of a record. It reuses its sender's last one if that is alike.
func (rd *reader) plan(r *accesslog.Record) int32 {
	req, named := &rd.req, false
	ok := rd.rebuild(r)
	if ok && rd.matches {
		if rd.routesByName != nil {
			rd.chooseListener(rd.value(r, accesslog.Route))
		}
		n, slashed := req.Match(rd.table, "")
		isValid := req.Irregular == nil || req.Irregular.Fault == nil
		if ok = n >= 0 && (rd.conf.Routes[n].RawPath || isValid && (!slashed || rd.conf.Routes[n].EncodedSlash)); ok {
			req.Route, named = rd.conf.Routes[n].Name, rd.conf.Routes[n].Usage
		}
	} else if ok {
		req.Match(rd.table, "") // decodes the path
		req.Route = rd.value(r, accesslog.Route)
	}
	for d := range rd.unseen {
		if _, has := req.Dimension(d); has {
			delete(rd.unseen, d)
		}
	}
	ask := Ask{Sender: rd.sender()}
	if ok {
		ask.Steps = rd.planner.Plan(req, named, policy.Answer{Status: r.Status, Bytes: max(0, rd.amount(r, accesslog.BytesOut)), Cost: rd.amount(r, accesslog.Cost)})
	}
	for _, step := range ask.Steps {
		if step.ByAddress {
			l := &rd.Limits[step.Limit]
			rd.warn("policy %s counts requests without %s by their address, as a gateway does", l.Policy, strings.Join(l.Dimensions, " or "))
		}
	}
	last := &rd.habits[ask.Sender].ask
	if *last < 0 || rd.unrouted[*last] == ok || !slices.Equal(rd.Asks[*last].Steps, ask.Steps) {
		*last = int32(len(rd.Asks))
		rd.Asks, rd.unrouted = append(rd.Asks, ask), append(rd.unrouted, !ok)
	}
	return *last
}

// chooseListener gives rd.req a listener, which logs don't name. It takes the first one on which the request gets its logged route.
// Otherwise it takes the first one that serves that route, or the first of all.
func (rd *reader) chooseListener(loggedRoute string) {
	req, names := &rd.req, rd.listeners
	logged, isKnown := rd.routesByName[loggedRoute]
	if isKnown {
		if own := rd.conf.Routes[logged].Match.Listeners; len(own) > 0 {
			names = own
		}
		for _, name := range names {
			req.Listener = name
			if n, _ := req.Match(rd.table, ""); n == logged {
				return
			}
		}
	}
	if len(names) > 0 {
		req.Listener = names[0]
	}
}

// value returns a deciding field, or "".
func (rd *reader) value(r *accesslog.Record, f field) string {
	if i := slices.Index(rd.want, f); i >= 0 {
		return http1.View(r.Values[i])
	}
	return ""
}

// amount returns a deciding field as a number, or -1.
func (rd *reader) amount(r *accesslog.Record, f field) int64 {
	if v := rd.value(r, f); v != "" {
		if n, err := strconv.ParseInt(v, 10, 64); err == nil {
			return n
		}
	}
	return -1
}

// rebuild makes rd.req the request that a record describes. It reports whether the gateway would accept its path.
func (rd *reader) rebuild(r *accesslog.Record) bool {
	req, host, ip := &rd.req, rd.value(r, accesslog.Host), rd.value(r, accesslog.IP)
	req.Reset()
	req.Rules, req.Head, req.Conn, req.Peer = rd.rules, &rd.head, &rd.conn, &rd.peer
	rd.head.EndTarget(append(rd.head.BeginRequest(cmp.Or(rd.value(r, accesslog.Method), "GET")), '/'), host)
	req.RawQuery = rd.value(r, accesslog.Query)
	for i, f := range rd.want {
		v := http1.View(r.Values[i])
		switch kind, name, _ := strings.Cut(string(f), ":"); {
		case v == "", f == accesslog.Query:
		case kind == "dimension":
			d := rd.rules.Index(name)
			req.SetDimension(d, rd.rules.Dimensions[d].Normalize(v))
			if name == "plan" && rd.rules.IsCallerDimension(d) {
				req.Caller.Plan = v
			}
		case kind == "cookie":
			rd.head.Add("cookie", name+"="+v)
		case kind == "query":
			req.RawQuery += "&" + name + "=" + v
		case rd.headers[f] != "":
			rd.head.Add(rd.headers[f], v)
			rd.head.Fields[len(rd.head.Fields)-1].Known = http1.KnownName(rd.headers[f])
		}
	}
	addr, isAddr := request.ParseAddr(ip)
	rd.conn.Remote = netip.AddrPortFrom(addr, 0)
	if req.Identify(); !isAddr { // a host name or a hash
		req.SetDimension(rd.rules.Index("ip"), ip)
		for _, d := range rd.conf.Dimensions {
			if strings.HasPrefix(d.From, "client_ip") && ip != "" {
				req.SetDimension(rd.rules.Index(d.Name), ip)
			}
		}
	}
	req.FromClient = req.Method() != "OPTIONS" // Logs don't mark CORS preflights, and nearly all such requests are.
	req.Trusted = true                         // a log has the client's address, and not that of the proxy which set trusted dimensions
	req.SetHost([]byte(host))
	path := []byte("/")
	if i := slices.Index(rd.want, accesslog.Path); i >= 0 && rd.hasPath {
		path = r.Values[i]
	}
	return bytes.HasPrefix(path, []byte("/")) && req.SetTarget(path) == nil
}

// sender returns the index of the client of rd.req.
func (rd *reader) sender() int {
	var values []string
	var dims []int
	for _, dims = range rd.by {
		values = values[:0]
		for _, d := range dims {
			if v, ok := rd.req.Dimension(d); ok {
				values = append(values, v)
			}
		}
		if len(values) == len(dims) {
			break
		}
	}
	key := strings.Join(values, "\x00")
	s, known := rd.senders[key]
	if !known {
		s = len(rd.Senders)
		rd.senders[strings.Clone(key)] = s
		for i, v := range values {
			if v == "[redacted]" {
				rd.warn("the values of %s are redacted in the log, so they all count as one client", rd.rules.Dimensions[dims[i]].Name)
			}
			values[i] = shown(&rd.rules.Dimensions[dims[i]], v)
		}
		rd.Senders, rd.habits = append(rd.Senders, Sender{Name: cmp.Or(strings.Join(values, " "), "-")}), append(rd.habits, habit{ask: -1})
	}
	return s
}

// shown returns a copy of a value that is safe in a report. Reports are passed around, so they don't hold whole credentials.
func shown(d *request.Dimension, v string) string {
	if d.Secret && !credential.IsHash(v) { // weir's own log has hashes
		sum := sha256.Sum256([]byte(v))
		return fmt.Sprintf("sha256:%x", sum[:6])
	}
	return strings.Clone(printable.Cut(v, 100)) // v points into the read buffer.
}
