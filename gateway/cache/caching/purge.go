package caching

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"

	"weir/gateway/cache"
	"weir/internal/config"
	"weir/internal/match/route"
)

// MaxPurge bounds the value of a purge, so that it fits into one frame to the other gateways.
const MaxPurge = 1200

// ErrPurge is wrapped by the errors of an invalid purge.
var ErrPurge = errors.New("invalid purge")

// Purge removes stored responses by url, prefix, tag or all. A final * makes a URL a prefix.
// It returns how many, and the frame for the other gateways.
func (g *Registry) Purge(by, value string) (n int, frame []byte, err error) {
	kinds := map[string]cache.PurgeKind{"url": cache.PurgeURL, "prefix": cache.PurgePrefix, "tag": cache.PurgeTag, "all": cache.PurgeAll}
	kind, ok := kinds[by]
	if !ok {
		return 0, nil, fmt.Errorf("%w: by %q", ErrPurge, by)
	}
	values := []string{value}
	if by == "url" || by == "prefix" {
		if prefix, isPattern := strings.CutSuffix(value, "*"); isPattern {
			kind, value = cache.PurgePrefix, prefix
		}
		values = spellings(value)
	}
	var purges []cache.Purge
	for _, value := range values {
		p, err := cache.NewPurge(kind, value)
		if err != nil {
			return 0, nil, fmt.Errorf("%w: %w", ErrPurge, err)
		}
		purges = append(purges, p)
	}
	if len(values[0]) > MaxPurge {
		return 0, nil, fmt.Errorf("%w: a value longer than %d bytes cannot be sent to other gateways: "+
			"purge by prefix or tag instead", ErrPurge, MaxPurge)
	}
	for _, p := range purges {
		n += g.purge(p)
		if len(frame)+len(p.Value) <= MaxPurge {
			frame = p.Append(frame)
		}
	}
	return n, frame, nil
}

func (g *Registry) purge(p cache.Purge) (n int) {
	c := g.store.Load()
	if c == nil {
		return 0
	}
	// The key of a URL lacks the parameters that its route removes.
	if base, query, hasQuery := strings.Cut(p.Value, "?"); hasQuery && (p.Kind == cache.PurgeURL || p.Kind == cache.PurgePrefix) {
		for _, removed := range *g.removed.Load() {
			switch url := string(appendQueryWithout([]byte(base), query, removed)); url {
			case p.Value:
			case base: // As a prefix, it would cover other paths.
				n += c.Purge(cache.Purge{Kind: cache.PurgeURL, Value: url})
			default:
				n += c.Purge(cache.Purge{Kind: p.Kind, Value: url})
			}
		}
	}
	return n + c.Purge(p)
}

// removedParams returns the different lists of query parameters that cached routes remove.
func removedParams(conf *config.Config) (lists [][]string) {
	for i := range conf.Routes {
		if r := &conf.Routes[i]; r.Cache.Enabled && len(r.Rewrite.Query.Remove) > 0 {
			lists = append(lists, r.Rewrite.Query.Remove)
		}
	}
	slices.SortFunc(lists, slices.Compare)
	return slices.CompactFunc(lists, slices.Equal)
}

// spellings returns the URLs that clients send for one as a browser shows it. Browsers encode the query's letters outside
// ASCII, and curl doesn't.
func spellings(url string) []string {
	scheme, rest, _ := strings.Cut(url, "://")
	end := strings.IndexAny(rest+"/", "/?#")
	if end == 0 {
		return []string{url}
	}
	host := rest[:end]
	name, _, _ := strings.Cut(host, ":")
	if ascii, err := idna.Lookup.ToASCII(name); err == nil {
		host = ascii + host[len(name):]
	}
	path, query, hasQuery := strings.Cut(rest[end:], "?")
	base := normalURL(scheme + "://" + host + escapeForeign(path))
	if !hasQuery {
		return []string{base}
	}
	return slices.Compact([]string{base + "?" + query, base + "?" + escapeForeign(query)})
}

// escapeForeign percent-encodes spaces and the bytes outside ASCII.
func escapeForeign(text string) string {
	var escaped []byte
	for _, c := range []byte(text) {
		if c == ' ' || c >= utf8.RuneSelf {
			escaped = fmt.Appendf(escaped, "%%%02X", c)
		} else {
			escaped = append(escaped, c)
		}
	}
	return string(escaped)
}

// HearPurge carries out the purges in another gateway's frame, up to the first malformed one.
func (g *Registry) HearPurge(frame []byte) error {
	for {
		p, rest, err := cache.ParsePurge(frame)
		if err != nil {
			return err
		}
		g.purge(p)
		if frame = rest; len(frame) == 0 {
			return nil
		}
	}
}

// normalURL normalises the path of a URL as those of requests are. Anything else is returned as it is.
func normalURL(s string) string {
	at := strings.Index(s, "://")
	if at < 0 {
		return s
	}
	at += len("://")
	slash := strings.IndexByte(s[at:], '/')
	if slash < 0 {
		return s
	}
	at += slash
	path, rest := s[at:], ""
	if i := strings.IndexAny(path, "?#"); i >= 0 {
		path, rest = path[:i], path[i:]
	}
	p, err := route.Normalize(nil, []byte(path))
	if err != nil || bytes.HasSuffix([]byte(path), []byte("/")) != bytes.HasSuffix(p, []byte("/")) {
		return s
	}
	return s[:at] + string(p) + rest
}
