package api

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
)

// A bodyParser is a request that parses its own JSON body, for better messages than the default.
type bodyParser interface{ parseBody(body []byte) error }

// A validator is a request with rules beyond its tags. validate may complete the request and the call.
type validator interface{ validate(*Call) error }

// decode fills the request that target points to, and c.Write.
func (c *Call) decode(target any, fields []field) error {
	request := reflect.ValueOf(target).Elem()
	query, err := c.query(fields)
	if err != nil {
		return err
	}
	if err := c.beginWrite(fields, query); err != nil {
		return err
	}
	for _, f := range fields {
		v := request.FieldByIndex(f.Index)
		switch {
		case f.in == inPath:
			err = f.parse(v, []string{c.r.PathValue(f.name)})
		case f.in == inHeader:
			err = f.parse(v, c.r.Header.Values(f.name))
		case f.in == inBody:
			err = c.decodeBody(target, f, v)
		case f.name == allParameters:
			v.Set(reflect.ValueOf(query))
		default:
			err = f.parse(v, query[f.name])
		}
		if err != nil {
			return err
		}
	}
	takesBody := slices.ContainsFunc(fields, func(f field) bool { return f.in == inBody })
	if c.Write != nil && !takesBody && !c.spec.Lenient {
		if err := readNothing(c.w, c.r); err != nil {
			return err
		}
	}
	if v, ok := target.(validator); ok {
		return v.validate(c)
	}
	return nil
}

// query parses the query. If the request has query fields, it refuses other parameters.
func (c *Call) query(fields []field) (url.Values, error) {
	var known []string
	for _, f := range fields {
		if f.in == inQuery {
			known = append(known, f.name)
		}
	}
	query, err := url.ParseQuery(c.r.URL.RawQuery)
	switch {
	case known == nil || c.spec.Lenient:
		return query, nil
	case err != nil:
		return nil, BadRequest("The query string is malformed: " + err.Error() + ".")
	case slices.Contains(known, allParameters):
		return query, nil
	}
	for _, f := range slices.Concat(c.spec.previewFields(), c.spec.reachFields()) {
		known = append(known, f.name)
	}
	for name := range query {
		if name != "note" && !slices.Contains(known, name) {
			return nil, BadRequest(fmt.Sprintf("Unknown query parameter %s. Supported parameters: %s.", Quote(name), strings.Join(known, ", ")))
		}
	}
	return query, nil
}

// beginWrite sets c.Write, unless the endpoint only reads.
func (c *Call) beginWrite(fields []field, query url.Values) error {
	if c.spec.Method() == http.MethodGet {
		return nil
	}
	c.Write = &Write{Context: c.Context(), Who: c.who.Name, From: c.r.RemoteAddr, answer: c.Header()}
	if c.spec.Audit == "" { // a POST that changes nothing, such as a check
		return nil
	}
	if err := c.readReachQuery(query); err != nil {
		return err
	}
	takesDryRun := slices.ContainsFunc(fields, func(f field) bool { return f.name == "dry_run" })
	if c.spec.previews {
		if err := c.readPreviewQuery(query); err != nil {
			return err
		}
	} else if query.Has("dry_run") && !takesDryRun {
		return BadRequest("This operation does not support dry_run. To preview configuration changes, use POST /api/v1/changes.")
	}
	return c.Write.setNote(cmp.Or(c.r.Header.Get("Weir-Note"), query.Get("note")))
}

func (c *Call) decodeBody(request any, f field, v reflect.Value) error {
	if v.Kind() == reflect.Pointer && c.r.ContentLength == 0 { // the body is optional
		return nil
	}
	if f.name == "stream" {
		if c.r.ContentLength > c.spec.MaxBody {
			return bodyTooLarge(c.spec.MaxBody)
		}
		v.Set(reflect.ValueOf(http.MaxBytesReader(c.w, c.r.Body, c.spec.MaxBody)))
		return checkMedia(c.w, c.r, c.spec.Media)
	}
	body, err := read(c.w, c.r, c.spec.MaxBody, c.spec.Media)
	if err != nil {
		return err
	}
	if f.name == "file" { // Its reader decodes it, and can say what a binary file is.
		v.SetBytes(body)
		return nil
	}
	if body, err = asText(body); err != nil {
		return err
	}
	if f.name == "text" {
		v.SetBytes(body)
		return nil
	}
	if err := checkValues(body); err != nil {
		return err
	}
	if p, ok := request.(bodyParser); ok {
		return p.parseBody(body)
	}
	if err := decodeJSON(body, v.Addr().Interface()); err != nil {
		return BadRequest(malformed, place(body, err))
	}
	return nil
}
