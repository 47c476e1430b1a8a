package lint

import (
	"fmt"

	"weir/internal/config"
)

// warnOfBodies finds routes that can't read the bodies that they are meant to.
func (c linter) warnOfBodies(warn warnFunc) {
	readers, named := c.BodyReaders()
	for i := range c.Routes {
		r, path := &c.Routes[i], fmt.Sprintf("routes[%d]", i)
		reads := readers[i]
		if reads || !r.Request.JSON.Empty() {
			c.warnOfJSONLimit(r, path+".request.json.max", warn)
		}
		switch {
		case r.IgnoreBody && named[r.Name]:
			warn(path+".ignore_body", "a policy on this route reads the body and will see an empty body: remove ignore_body")
		case r.IgnoreBody || !reads:
		case r.OnlyDecides() && c.HasForwardAuth():
			warn(path, "the route's limits or usage depend on the body, which forward auth does not send, so those requests get 500; set `ignore_body: true`, or proxy the route")
		}
	}
}

// warnOfJSONLimit finds a lower limit that makes a route's request.json.max ineffective.
func (c linter) warnOfJSONLimit(r *config.Route, path string, warn warnFunc) {
	const copies = 6 // of a body that is read, changed and sent, with the buffers that it has outgrown
	limit := r.Request.JSON.Max
	if _, given := c.Locate(path); !given {
		return
	}
	if copies*limit > c.Node.JSONMemory {
		warn(path, "a %v body may not fit in node.json_memory: increase node.json_memory to %v", limit, copies*limit)
	}
	if r.Body != nil {
		if *r.Body != 0 && *r.Body < limit {
			warn(path, "the route's body limit of %v is lower and applies first; set `body: %v`", *r.Body, limit)
		}
		return
	}
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.Decide == "" && l.Limits.Body != 0 && l.Limits.Body < limit {
			warn(path, "the listener %s rejects bodies over %v before this limit applies; set `body: %v` on the route", l.Name, l.Limits.Body, limit)
			return
		}
	}
}
