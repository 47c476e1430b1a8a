package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"weir/internal/config/faulttext"
)

// address is a host and port to listen on or to dial.
type address struct {
	host string // "" is every address
	port int
}

// parseAddress reads host:port. It returns what is wrong, or "".
func parseAddress(text string, needHost bool) (address, string) {
	if scheme, _, ok := strings.Cut(text, "://"); ok {
		advice := faulttext.Pastable(meantAddress(text, needHost))
		if scheme == "https" && needHost {
			advice += ", and set `tls: {enabled: true}` in the pool"
		}
		if u, err := url.Parse(text); err == nil && u.User != nil {
			text = u.Redacted()
		}
		return address{}, fmt.Sprintf("%s is a URL: use host:port, for example %s", quote(text), advice)
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		switch {
		case strings.Count(text, ":") > 1 && !strings.Contains(text, "["):
			return address{}, fmt.Sprintf(`%s is not a valid address: put IPv6 addresses in brackets, as in "[::1]:8000"`, quote(text))
		case isHost(strings.Trim(text, "[]")):
			return address{}, fmt.Sprintf("%s has no port: use %q", quote(text), meantAddress(text, needHost))
		}
		return address{}, fmt.Sprintf("%s is not a valid address: use %q", quote(text), meantAddress(text, needHost))
	}
	n, err := strconv.Atoi(port)
	if err != nil || n < 0 || n > 65535 || !isDigits(port) || (needHost && n == 0) {
		return address{}, fmt.Sprintf("%s has an invalid port: use a number from 1 to 65535", quote(text))
	}
	if host == "" && needHost {
		return address{}, fmt.Sprintf("%s has no host: use a value such as 127.0.0.1:%d", quote(text), n)
	}
	if host != "" && !isHost(host) {
		return address{}, fmt.Sprintf("%s is neither an IP address nor a host name: use a value such as %q", quote(host), meantAddress(text, needHost))
	}
	return address{host, n}, ""
}

var hostLabel = regexp.MustCompile(`^\w([\w-]{0,61}\w)?$`)

// isHost says whether s is an IP address or has the form of a host name.
func isHost(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	s = strings.TrimSuffix(s, ".")
	if s == "" || len(s) > 253 || strings.Trim(s, "0123456789.") == "" {
		return false
	}
	return !slices.ContainsFunc(strings.Split(s, "."), func(label string) bool { return !hostLabel.MatchString(label) })
}

// isLoopback says whether only this machine reaches a.
func (a address) isLoopback() bool {
	if strings.EqualFold(a.host, "localhost") {
		return true
	}
	ip, err := netip.ParseAddr(a.host)
	return err == nil && ip.Unmap().IsLoopback()
}

// collides says whether a and b cannot both be listened on.
func (a address) collides(b address) bool {
	return a.port == b.port && a.port != 0 && (a.ip() == b.ip() || a.isWildcard() || b.isWildcard())
}

func (a address) isWildcard() bool {
	ip, err := netip.ParseAddr(a.host)
	return a.host == "" || (err == nil && ip.IsUnspecified())
}

func (a address) ip() string {
	if strings.EqualFold(a.host, "localhost") {
		return "127.0.0.1"
	}
	if ip, err := netip.ParseAddr(a.host); err == nil {
		return ip.Unmap().String()
	}
	return strings.ToLower(a.host)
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
