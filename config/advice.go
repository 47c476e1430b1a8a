package config

import (
	"cmp"
	"net"
	"net/url"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

// This file makes what messages propose acceptable: within the key's range, and quoted where YAML needs it.

var (
	plainValue    = regexp.MustCompile(`^[\w/.]([\w/.: -]*[\w/.])?$`)
	proposedValue = regexp.MustCompile(`(?:^|[ (])(-?\d[^ ,)]*)`)
)

// pastable returns s as it must be written in YAML, also inside { } and [ ].
func pastable(s string) string {
	if plainValue.MatchString(s) && !strings.Contains(s, ": ") {
		return s
	}
	return strconv.Quote(s)
}

// fitAdvice removes from a parser's advice the values that the field would refuse; parsers know the type t but not the range.
// If no value is left, it names the range.
func (f *field) fitAdvice(t reflect.Type, advice string) string {
	if f.write != "" {
		return f.write
	}
	if t == amountType && (strings.HasPrefix(advice, "limit: ") || strings.HasPrefix(advice, "more than ")) {
		return advice // its numbers are not values of this key
	}
	var valid []string
	proposed := proposedValue.FindAllStringSubmatch(advice, -1)
	for _, m := range proposed {
		if v := reflect.New(t).Elem(); setScalar(v, m[1]) == "" && f.check(v, m[1]) == "" {
			valid = append(valid, m[1])
		}
	}
	switch {
	case len(valid) == len(proposed):
		return advice
	case len(valid) > 0 && !strings.Contains(advice, " to "):
		return "for example " + strings.Join(valid, " or ")
	case f.enum != nil:
		return "one of " + strings.Join(f.enum, ", ")
	case t == percentType:
		return cmp.Or(f.min, "0%") + " to " + cmp.Or(f.max, "100%")
	}
	return f.bounds()
}

// bounds returns the field's range in words.
func (f *field) bounds() string {
	switch {
	case f.max == "":
		return cmp.Or(f.min, "0") + " or more"
	case f.min == "":
		return f.max + " or less"
	}
	return f.min + " to " + f.max
}

// meantAddress returns the valid host:port closest to a faulty one, such as a URL, a bare port or a bare host.
func meantAddress(text string, needHost bool) string {
	host, port := strings.Trim(text, "[]"), "80"
	if u, err := url.Parse(text); err == nil && u.Host != "" {
		host, port = u.Hostname(), cmp.Or(u.Port(), map[string]string{"https": "443", "redis": "6379", "rediss": "6379"}[u.Scheme], port)
	} else if h, p, err := net.SplitHostPort(text); err == nil {
		host, port = h, p
	} else if isDigits(text) {
		host, port = "", text
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		port = "8000"
	}
	if !needHost && (host == "" || host == "*") {
		host = ""
	} else if !isHost(host) {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
