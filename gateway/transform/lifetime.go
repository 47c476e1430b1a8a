package transform

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/gateway/request"
	"weir/internal/net/http1"
)

// This file keeps a route's headers from making an endpoint's error last.

// errorSeconds is the longest lifetime that a route adds to a 4xx or 5xx response.
const errorSeconds = 10

var lifetimeDirectives = []string{"max-age", "s-maxage", "stale-while-revalidate", "stale-if-error"}

// AddToError is AddTo for an endpoint's 4xx or 5xx response. It caps the lifetimes that it adds.
func (f *Fields) AddToError(h *http1.Head, r *request.Request) {
	for _, field := range f.add {
		name := strings.ToLower(field.name)
		switch {
		case name == "expires":
			h.Add(field.name, capExpires(string(field.value.Append(nil, r)), time.Now()))
		case strings.HasSuffix(name, "cache-control"), name == "surrogate-control":
			if value := capDirectives(string(field.value.Append(nil, r))); value != "" {
				h.Add(field.name, value)
			}
		default:
			h.End(field.value.Append(h.Open(field.name), r))
		}
	}
}

// capDirectives caps the lifetimes in a list of cache directives, and drops immutable.
func capDirectives(list string) string {
	var kept []string
	for directive := range strings.SplitSeq(list, ",") {
		name, value, _ := strings.Cut(directive, "=")
		key := strings.ToLower(strings.TrimSpace(name))
		seconds, err := strconv.Atoi(strings.Trim(value, `" `))
		switch {
		case key == "immutable":
		case slices.Contains(lifetimeDirectives, key) && (err != nil || seconds > errorSeconds):
			kept = append(kept, name+"="+strconv.Itoa(errorSeconds))
		default:
			kept = append(kept, directive)
		}
	}
	return strings.TrimSpace(strings.Join(kept, ","))
}

func capExpires(date string, now time.Time) string {
	latest := now.Add(errorSeconds * time.Second)
	if at, err := http.ParseTime(date); err == nil && at.After(latest) {
		return latest.UTC().Format(http.TimeFormat)
	}
	return date
}
