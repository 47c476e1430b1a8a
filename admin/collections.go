package admin

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
)

// textMedia are the media types of a policy or a switch. JSON is YAML too, so one decoder takes both.
var textMedia = append([]string{"application/json"}, yamlMedia...)

// items answers one request for policies or switches.
type items struct {
	Collection
	server     *Server
	noun, path string
}

type itemsHandler func(items, http.ResponseWriter, *http.Request) error

func (s *Server) policies(do itemsHandler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		return do(items{s.controller.Policies(), s, "policy", "/api/v1/policies/"}, w, r)
	}
}

// switches takes the query of a read as the dimension values to evaluate for.
func (s *Server) switches(do itemsHandler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		values := map[string]string{}
		if r.Method == "GET" || r.Method == "HEAD" {
			for name, given := range r.URL.Query() {
				values[name] = given[0]
			}
			r.Header.Del("If-None-Match") // the load can turn a switch off without changing its ETag
		}
		c, err := s.controller.Switches(values)
		if err != nil {
			return badRequest(err.Error())
		}
		return do(items{c, s, "switch", "/api/v1/switches/"}, w, r)
	}
}

func (c items) list(w http.ResponseWriter, _ *http.Request) error {
	setRevision(w.Header(), c.server.controller.Revision())
	return sendJSON(w, c.List())
}

// create also gives a Location with 409, so that the client knows where to PUT its text.
func (c items) create(w http.ResponseWriter, r *http.Request) error {
	x, body, err := textWrite(w, r, maxJSON, textMedia...)
	if err != nil {
		return err
	}
	name, view, etag, err := c.Create(x, body)
	c.server.audit(r, err, "create "+c.noun, c.noun, name, "etag", etag)
	if name != "" && (err == nil || errors.Is(err, ErrConflict)) {
		w.Header().Set("Location", c.path+url.PathEscape(name))
	}
	return sendTagged(w, http.StatusCreated, view, etag, err)
}

func (c items) get(w http.ResponseWriter, r *http.Request) error {
	view, etag, err := c.Get(r.PathValue("name"))
	all, tags, _ := entityTags(r.Header.Values("If-None-Match"))
	if err == nil && (all || slices.ContainsFunc(tags, func(t entityTag) bool { return t.text == etag })) {
		w.Header().Set("ETag", `"`+etag+`"`)
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	return sendTagged(w, http.StatusOK, view, etag, err)
}

func (c items) require(x *Write, r *http.Request) error {
	return x.require(r, func() string {
		_, etag, _ := c.Get(r.PathValue("name"))
		return etag
	})
}

func (c items) put(w http.ResponseWriter, r *http.Request) error {
	x, body, err := textWrite(w, r, maxJSON, textMedia...)
	if err = cmp.Or(err, c.require(x, r)); err != nil {
		return err
	}
	name, status := r.PathValue("name"), http.StatusOK
	created, view, etag, err := c.Put(x, name, body)
	c.server.audit(r, err, "put "+c.noun, c.noun, name, "created", created, "etag", etag)
	if created {
		status = http.StatusCreated
		w.Header().Set("Location", c.path+url.PathEscape(name))
	}
	return sendTagged(w, status, view, etag, err)
}

func (c items) delete(w http.ResponseWriter, r *http.Request) error {
	x, err := emptyWrite(w, r)
	if err = cmp.Or(err, c.require(x, r)); err != nil {
		return err
	}
	err = c.Delete(x, r.PathValue("name"))
	if c.server.audit(r, err, "delete "+c.noun, c.noun, r.PathValue("name")); err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}
