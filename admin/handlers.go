package admin

import (
	"cmp"
	"net/http"
	"net/netip"
	"net/url"
	"runtime"
	"slices"
	"strings"

	"weir/config"
)

func (s *Server) ready(w http.ResponseWriter, _ *http.Request) error {
	if ok, why := s.controller.Ready(); !ok {
		return problem{Status: http.StatusServiceUnavailable, Detail: why}
	}
	return sendText(w, "ready\n")
}

func (s *Server) metrics(w http.ResponseWriter, r *http.Request) error {
	h := s.settings.Load().metrics
	if h == nil {
		return problem{Status: http.StatusNotFound, Detail: "This gateway shows no metrics."}
	}
	h.ServeHTTP(w, r)
	return nil
}

func (s *Server) version(w http.ResponseWriter, _ *http.Request) error {
	return sendJSON(w, map[string]string{"version": s.settings.Load().version, "go": runtime.Version(), "platform": runtime.GOOS + "/" + runtime.GOARCH})
}

func (s *Server) explain(w http.ResponseWriter, r *http.Request) error {
	var x ExplainRequest
	body, err := read(w, r, maxJSON, "application/json")
	if err != nil {
		return err
	}
	if err := decode(body, &x); err != nil {
		return badRequest(malformed, place(body, err))
	}
	x.Method, x.Remote = cmp.Or(x.Method, "GET"), cmp.Or(x.Remote, r.RemoteAddr)
	var faults []config.Fault
	if u, err := url.Parse(x.URL); err != nil || u.Host == "" && !strings.HasPrefix(u.Path, "/") {
		faults = append(faults, config.Fault{Path: "url", Message: "must be a URL or a path that begins with /, not " + quote(x.URL)})
	}
	if !isAddress(x.Remote) {
		faults = append(faults, config.Fault{Path: "remote", Message: "must be an IP address, with a port or without, not " + quote(x.Remote)})
	}
	if len(faults) > 0 {
		return badRequest("The request to explain is invalid.", faults...)
	}
	v, err := s.controller.Explain(x)
	if err != nil {
		return badRequest(err.Error())
	}
	return sendJSON(w, v)
}

func isAddress(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	_, err := netip.ParseAddrPort(s)
	return err == nil
}

// steer returns the call that drains an endpoint or ends its drain.
func (s *Server) steer(action string) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		x, err := emptyWrite(w, r)
		if err != nil {
			return err
		}
		pool, endpoint := r.PathValue("pool"), r.PathValue("address")
		err = s.controller.Drain(x, pool, endpoint, action == "drain")
		s.audit(r, err, action, "pool", pool, "endpoint", endpoint)
		return result(w, map[string]string{"pool": pool, "endpoint": endpoint, "done": action}, err)
	}
}

func (s *Server) reload(w http.ResponseWriter, r *http.Request) error {
	x, err := emptyWrite(w, r)
	if err != nil {
		return err
	}
	v, err := s.controller.Reload(x)
	s.audit(r, err, "reload")
	return result(w, v, err)
}

// yamlMedia are the media types of a config file: those of YAML, and what clients say who were not told (curl -d).
var yamlMedia = []string{"application/yaml", "application/x-yaml", "text/yaml", "text/x-yaml", "text/plain", "application/octet-stream", "application/x-www-form-urlencoded", ""}

// validate checks the config file in the body. Two at once are enough: each may be 16 MiB and what that decodes to.
func (s *Server) validate(w http.ResponseWriter, r *http.Request) error {
	select {
	case s.validating <- struct{}{}:
		defer func() { <-s.validating }()
	default:
		w.Header().Set("Retry-After", "1")
		return problem{Status: http.StatusServiceUnavailable, Detail: "Two files are being validated already."}
	}
	body, err := read(w, r, maxYAML, yamlMedia...)
	if err != nil {
		return err
	}
	name := cmp.Or(r.URL.Query().Get("name"), "config.yaml")
	warnings, err := s.controller.Validate(name, body)
	if err != nil {
		p := problemOf(err)
		p.Status = http.StatusUnprocessableEntity
		return p
	}
	return sendJSON(w, struct {
		Valid    bool           `json:"valid"`
		Warnings []config.Fault `json:"warnings,omitempty"`
	}{true, warnings})
}

func (s *Server) backpressure(w http.ResponseWriter, _ *http.Request) error {
	setRevision(w.Header(), s.controller.Revision())
	view, etag := s.controller.Backpressure()
	return sendTagged(w, http.StatusOK, view, etag, nil)
}

func (s *Server) backpressureETag() string {
	_, etag := s.controller.Backpressure()
	return etag
}

// setBackpressure answers 200 with what is in force then, and the load.
func (s *Server) setBackpressure(w http.ResponseWriter, r *http.Request) error {
	x, body, err := textWrite(w, r, maxJSON, "application/json")
	if err = cmp.Or(err, x.require(r, s.backpressureETag)); err != nil {
		return err
	}
	view, etag, err := s.controller.SetBackpressure(x, body)
	s.audit(r, err, "set backpressure")
	return sendTagged(w, http.StatusOK, view, etag, err)
}

func (s *Server) dropBackpressure(w http.ResponseWriter, r *http.Request) error {
	x, err := writeOf(w, r)
	if err = cmp.Or(err, x.require(r, s.backpressureETag)); err != nil {
		return err
	}
	view, etag, err := s.controller.DropBackpressure(x)
	s.audit(r, err, "drop backpressure")
	return sendTagged(w, http.StatusOK, view, etag, err)
}

// purge removes cached responses.
func (s *Server) purge(w http.ResponseWriter, r *http.Request) error {
	if err := readNothing(w, r); err != nil {
		return err
	}
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return badRequest("The query can't be read: " + err.Error() + ".")
	}
	var by, value string
	for name, values := range q {
		switch by, value = name, values[0]; {
		case !slices.Contains([]string{"url", "prefix", "tag", "all"}, by):
			return badRequest("This call takes url, prefix, tag or all, not " + quote(by) + ".")
		case len(q) > 1 || len(values) > 1:
			return badRequest("Name one thing: url, prefix, tag or all.")
		case by == "all" && value != "true":
			return badRequest("Write all=true to purge everything.")
		case value == "":
			return badRequest(quote(by) + " is empty.")
		}
	}
	if by == "" {
		return badRequest("Name what to purge: url=http://host/path, prefix=http://host/pa, tag=name, or all=true.")
	}
	v, err := s.controller.Purge(who(r).name, by, value)
	s.audit(r, err, "purge cache", "by", by, "value", value)
	return result(w, v, err)
}

// usage answers what a key spent or, without one, what the gateway saw.
func (s *Server) usage(w http.ResponseWriter, r *http.Request) error {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return badRequest("The query can't be read: " + err.Error() + ".")
	}
	for name := range q {
		if name != "key" {
			return badRequest("This call takes key, not " + quote(name) + ".")
		}
	}
	keys := q["key"]
	switch {
	case len(keys) == 0:
		return sendJSON(w, s.controller.Summary())
	case len(keys) > 1 || keys[0] == "":
		return badRequest("Name one key, or leave key out for a summary.")
	}
	v, err := s.controller.Usage(keys[0])
	return result(w, v, err)
}

// resetKey gives a key back all that it spent.
func (s *Server) resetKey(w http.ResponseWriter, r *http.Request) error {
	x, err := emptyWrite(w, r)
	if err != nil {
		return err
	}
	name, v, err := s.controller.ResetKey(x, r.PathValue("key"))
	s.audit(r, err, "reset key", "key", name)
	return result(w, v, err)
}
