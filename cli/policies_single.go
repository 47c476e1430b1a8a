package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"weir/config"
)

// applier sends policies one at a time, if they are too large for one change or the gateway has no /api/v1/changes.
type applier struct {
	api      *apiFlags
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

// apply brings one policy in force. It is tried again when somebody else changes that at the same moment.
func (b *applier) apply(ctx context.Context, s *policySource) (what string, err error) {
	for tries := 1; ; tries++ {
		before := &apiResponse{status: http.StatusNotFound}
		if s.policy != "" {
			if before, err = b.send(ctx, nil, http.MethodGet, policyPath(s.policy), nil); err != nil {
				return "", err
			}
		}
		var after *apiResponse
		switch before.status {
		case http.StatusOK:
			after, err = b.send(ctx, s, http.MethodPut, policyPath(s.policy), before.header.Values("ETag"))
		case http.StatusNotFound:
			after, err = b.send(ctx, s, http.MethodPost, "/api/v1/policies", nil)
		default:
			return "", b.problem(before, s)
		}
		if err != nil {
			return "", err
		}
		var written struct{ Warnings config.Faults }
		if after.status < 300 && after.decode(&written) == nil {
			printWarnings(b.warnings, written.Warnings)
		}
		switch {
		case after.status == http.StatusCreated:
			return "created", nil
		case after.status == http.StatusOK && sameVersion(before, after):
			return "unchanged", nil
		case after.status == http.StatusOK:
			return "updated", nil
		}
		meanwhile := after.status == http.StatusPreconditionFailed || after.status == http.StatusConflict && before.status == http.StatusNotFound
		if !meanwhile || tries == 3 {
			return "", b.problem(after, s)
		}
	}
}

// sameVersion reports whether two responses show the same policy. What they say about it, such as warnings, may differ.
func sameVersion(a, b *apiResponse) bool {
	first, err := policyText(a.body)
	second, _ := policyText(b.body)
	return bytes.Equal(a.body, b.body) || err == nil && bytes.Equal(first, second)
}

// send sends the text of s, nil: none. match is If-Match.
func (b *applier) send(ctx context.Context, s *policySource, method, at string, match []string) (*apiResponse, error) {
	var body []byte
	var header http.Header
	if s != nil {
		body = s.text
		header = http.Header{"Content-Type": {"application/yaml"}, "If-Match": match} // JSON is YAML
	}
	a, err := b.api.send(ctx, method, at, body, header)
	if err != nil {
		return nil, err
	}
	if a.status == http.StatusUnauthorized || a.status == http.StatusForbidden || a.status == http.StatusNotFound && method == http.MethodPost {
		return nil, unreachableError{a.problem()}
	}
	return a, nil
}

// problem returns what a response says is wrong with s, with positions in its file.
func (b *applier) problem(a *apiResponse, s *policySource) error {
	faults, ok := errors.AsType[config.Faults](a.problem())
	if !ok {
		return fmt.Errorf("%s: %w", s.file, a.problem())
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

func policyPath(name string) string { return "/api/v1/policies/" + url.PathEscape(name) }
