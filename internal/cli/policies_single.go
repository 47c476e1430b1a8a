package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"weir/internal/admin/api"
	"weir/internal/config"
)

// applier sends policies one at a time, if they are too large for one change or the gateway has no /api/v1/changes.
type applier struct {
	gw       *apiFlags
	out      io.Writer
	warnings io.Writer
	prefix   string
}

// run applies all.
func (b *applier) run(ctx context.Context, sources []policySource) error {
	return inTurn(sources, func(s policySource) (again bool, err error) {
		what, err := b.apply(ctx, &s)
		if err == nil {
			fmt.Fprintf(b.out, "%s%-10s %s\n", b.prefix, what, s.policy)
		}
		return errors.As(err, new(config.Faults)), err
	})
}

// apply brings one policy in force. It tries again if another operator changes that policy at the same moment.
func (b *applier) apply(ctx context.Context, s *policySource) (what string, err error) {
	text := api.ItemText{Body: s.text}
	for tries := 1; ; tries++ {
		before := api.Reply[api.Policy]{Status: http.StatusNotFound}
		if s.policy != "" {
			before, err = send(ctx, b.gw, api.Policies.Get, api.ItemQuery{Name: s.policy})
		}
		isNew := before.Status == http.StatusNotFound
		var after api.Reply[api.Policy]
		switch {
		case isNew:
			after, err = send(ctx, b.gw, api.Policies.Create, text)
		case err != nil:
			return "", s.locate(err)
		default:
			after, err = send(ctx, b.gw, api.Policies.Put, api.ItemUpdate{ItemPath: unchangedSince(before, s.policy), ItemText: text})
		}
		printWarnings(b.warnings, after.Value.Warnings)
		meanwhile := after.Status == http.StatusPreconditionFailed || isNew && after.Status == http.StatusConflict
		switch {
		case err == nil && after.Status == http.StatusCreated:
			return "created", nil
		case err == nil && sameVersion(before.Body, after.Body):
			return "unchanged", nil
		case err == nil:
			return "updated", nil
		case isNew && after.Status == http.StatusNotFound: // the address has no policies at all
			return "", unreachableError{err}
		case !meanwhile || tries == 3:
			return "", s.locate(err)
		}
	}
}

// unchangedSince names an item for a write that fails if the item has changed since it was read.
func unchangedSince[Item any](read api.Reply[Item], name string) api.ItemPath {
	return api.ItemPath{Condition: api.Condition{IfMatch: read.Header.Get("ETag")}, Name: name}
}

// sameVersion reports whether two response bodies show the same policy. What they say about it, such as warnings, may differ.
func sameVersion(a, b []byte) bool {
	first, err := policyText(a)
	second, _ := policyText(b)
	return err == nil && bytes.Equal(first, second)
}

// locate adds the file of s to an error that is about its policy.
func (s *policySource) locate(err error) error {
	switch {
	case api.HasStatus(err, http.StatusUnauthorized), api.HasStatus(err, http.StatusForbidden):
		return unreachableError{err}
	case !errors.As(err, new(*api.StatusError)):
		return err
	}
	faults, ok := errors.AsType[config.Faults](err)
	if !ok {
		return fmt.Errorf("%s: %w", s.file, err)
	}
	for i := range faults {
		if f := &faults[i]; f.File == "body" || f.File == "" {
			f.File, f.Line, f.Col = s.file, cmp.Or(f.Line, 1), cmp.Or(f.Col, 1)
		}
	}
	return faults
}

// inTurn does all, and once more those that may go better after others, for as long as that is so: children stand before their
// parents, or behind. What is unreachable ends it.
func inTurn[T any](all []T, do func(T) (again bool, err error)) error {
	var failed []error
	for {
		var left []T
		var why []error
		for _, v := range all {
			again, err := do(v)
			switch {
			case err == nil:
			case errors.As(err, new(unreachableError)), errors.As(err, new(usageError)):
				return errors.Join(append(failed, err)...)
			case again:
				left, why = append(left, v), append(why, err)
			default:
				failed = append(failed, err)
			}
		}
		if len(left) == 0 || len(left) == len(all) {
			return errors.Join(append(failed, why...)...)
		}
		all = left
	}
}
