package transform

import (
	"slices"
	"strings"

	"weir/internal/config"
)

// ForEntry returns a copy of a route that also makes the header changes of one entry of its split, after its own.
func ForEntry(route *config.Route, entry *config.Split) *config.Route {
	merged := *route
	merged.Request = followedBy(route.Request, entry.Request)
	merged.Response = followedBy(route.Response, entry.Response)
	return &merged
}

// followedBy returns the changes that have the effect of first and then second, which may be nil.
func followedBy(first config.Transform, second *config.HeaderChanges) config.Transform {
	if second == nil {
		return first
	}
	dropped := slices.Clone(second.Remove)
	for _, h := range second.Set {
		dropped = append(dropped, h.Name)
	}
	isDropped := func(h config.HeaderValue) bool {
		return slices.ContainsFunc(dropped, func(name string) bool { return strings.EqualFold(name, h.Name) })
	}
	return config.Transform{
		Remove: slices.Concat(first.Remove, second.Remove),
		Set:    append(slices.DeleteFunc(slices.Clone(first.Set), isDropped), second.Set...),
		Add:    append(slices.DeleteFunc(slices.Clone(first.Add), isDropped), second.Add...),
		JSON:   first.JSON,
	}
}
