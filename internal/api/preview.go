package api

import (
	"net/url"
	"reflect"

	"weir/overlay"
)

// Preview is the response to a dry run of a route that has [Route.WithPreview].
type Preview struct {
	Revision uint64               `json:"revision"` // that the diff is based on, for unchanged_since
	Diff     []overlay.Difference `json:"diff"`     // empty if the call would change nothing
	Warnings []string             `json:"warnings,omitempty"`
}

// previewQuery is the parameters that [Route.WithPreview] adds.
type previewQuery struct {
	DryRun bool   `query:"dry_run" doc:"Answers with the diff, and changes nothing."`
	Since  uint64 `query:"unchanged_since" default:"0" doc:"The revision of a dry run. The answer is 412 if what the call changes has been changed since."`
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
