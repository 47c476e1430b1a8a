package api

import (
	"errors"
	"net/http"
	"net/url"
	"reflect"
)

// reachProblem is the type of a [WrongReach]. It lets a client tell that 409 from one that means "already exists".
const reachProblem = "urn:weir:problem:reach"

// reachQuery is the parameter that [Spec.Stores] adds.
type reachQuery struct {
	Local bool `query:"local" doc:"Apply the change to this gateway only. Without it, a cluster that has no shared control store responds with 409. Refused if the store is shared."`
}

// WithReachCheck makes a route that changes the control store call check first, also in a dry run. An error refuses the request.
// Other routes never call check.
func (route Route) WithReachCheck(check func(*Write) error) Route {
	route.checkReach = check
	return route
}

// WrongReach returns the 409 for a change that would reach fewer or more gateways than its author expects.
func WrongReach(detail string) error {
	return &Problem{Type: reachProblem, Status: http.StatusConflict, Detail: detail}
}

// IsWrongReach reports whether err is a gateway's [WrongReach] response.
func IsWrongReach(err error) bool {
	e, ok := errors.AsType[*StatusError](err)
	return ok && e.Type == reachProblem
}

// reachFields returns the fields of reachQuery, if the endpoint takes them.
func (s *Spec) reachFields() []field {
	if !s.Stores {
		return nil
	}
	return fieldsOf(reflect.TypeFor[reachQuery]())
}

// readReachQuery copies those fields to c.Write.
func (c *Call) readReachQuery(query url.Values) error {
	var q reachQuery
	for _, f := range c.spec.reachFields() {
		if err := f.parse(reflect.ValueOf(&q).Elem().FieldByIndex(f.Index), query[f.name]); err != nil {
			return err
		}
	}
	c.Write.Local = q.Local
	if q.Local {
		c.Audit("local", true)
	}
	return nil
}

// requireReach runs the check of [Route.WithReachCheck].
func (c *Call) requireReach() error {
	if !c.spec.Stores || c.checkReach == nil {
		return nil
	}
	return c.checkReach(c.Write)
}
