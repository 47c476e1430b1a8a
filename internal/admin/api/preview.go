package api

import (
	"net/url"
	"reflect"

	"weir/internal/control/overlay"
)

// Preview is the response to a dry run of a route that has [Route.WithPreview].
type Preview struct {
	Revision uint64               `json:"revision" doc:"The revision that the preview is based on. Pass it as unchanged_since when you make the change."`
	Diff     []overlay.Difference `json:"diff" doc:"The values that would change. Empty if the request would have no effect."`
	Warnings []string             `json:"warnings,omitempty" doc:"Warnings about the request or its result."`
}

// previewQuery is the parameters that [Route.WithPreview] adds.
type previewQuery struct {
	DryRun bool   `query:"dry_run" doc:"Preview the change without applying it."`
	Since  uint64 `query:"unchanged_since" default:"0" doc:"The revision returned by a dry run. The request fails with 412 if an affected entry has changed since then."`
}

// WithPreview lets a write take dry_run and unchanged_since. Its handler must make its one commit through the reloader, which
// obeys both.
func (route Route) WithPreview() Route {
	spec := *route.Spec
	spec.previews = true
	route.Spec = &spec
	return route
}

// previewFields returns the parameters that an endpoint has besides those of its request type.
func (s *Spec) previewFields() []field {
	if !s.previews {
		return nil
	}
	return fieldsOf(reflect.TypeFor[previewQuery]())
}

// readPreviewQuery copies those parameters to c.Write.
func (c *Call) readPreviewQuery(query url.Values) error {
	var q previewQuery
	for _, f := range c.spec.previewFields() {
		if err := f.parse(reflect.ValueOf(&q).Elem().FieldByIndex(f.Index), query[f.name]); err != nil {
			return err
		}
	}
	c.Write.DryRun = q.DryRun
	if query.Has("unchanged_since") {
		c.Write.UnchangedSince = &q.Since
	}
	return nil
}
