package api

// The endpoints of the backpressure section. Each answers with the active settings and the current load.
var (
	GetBackpressure = endpoint[None, Backpressure](Spec{
		Pattern: "GET /api/v1/backpressure",
		Role:    Viewer,
		Summary: "Show the backpressure settings and the load",
		Headers: etagHeaders,
	})

	SetBackpressure = endpoint[BackpressureKeys, Backpressure](Spec{
		Pattern: "POST /api/v1/backpressure",
		Role:    Admin,
		Summary: "Override the backpressure settings in the configuration file",
		Audit:   "set backpressure",
		Stores:  true,
		Headers: etagHeaders,
	})

	AmendBackpressure = endpoint[BackpressurePatch, Backpressure](Spec{
		Pattern: "PATCH /api/v1/backpressure",
		Role:    Admin,
		Summary: "Change single backpressure settings, and keep the others",
		Audit:   "set backpressure",
		Stores:  true,
		Headers: etagHeaders,
	})

	DropBackpressure = endpoint[Condition, Backpressure](Spec{
		Pattern: "DELETE /api/v1/backpressure",
		Role:    Admin,
		Summary: "Revert to the backpressure settings in the configuration file",
		Audit:   "drop backpressure",
		Stores:  true,
		Headers: etagHeaders,
		Lenient: true,
	})
)

// BackpressureKeys are keys of the backpressure section.
type BackpressureKeys struct {
	Condition
	Body []byte `body:"text" doc:"The backpressure settings to override, with the same keys as in the configuration file."`
}

// BackpressurePatch is a JSON merge patch of the backpressure section.
type BackpressurePatch struct {
	Condition
	Body []byte `body:"text" doc:"The settings to change, with the same keys as in the configuration file. Null restores a setting's default. Removing queue.by also removes queue.weights."`
}

// BackpressureSettings serves the backpressure section.
type BackpressureSettings interface {
	Revision() uint64
	Backpressure() (view Backpressure, etag string)
	SetBackpressure(w *Write, body []byte) (view Backpressure, etag string, err error)
	AmendBackpressure(w *Write, patch []byte) (view Backpressure, etag string, err error)
	DropBackpressure(*Write) (view Backpressure, etag string, err error)
}

// BackpressureRoutes returns the routes of the backpressure section. forReader takes the secrets out of
// a view for a caller who is no admin.
func BackpressureRoutes(s BackpressureSettings, forReader func(Backpressure) Backpressure) []Route {
	write := func(c *Call, change func() (Backpressure, string, error)) (view Backpressure, err error) {
		err = c.Require(func() string {
			_, etag := s.Backpressure()
			return etag
		})
		if err != nil {
			return view, err
		}
		view, etag, err := change()
		c.setETag(etag, err)
		return view, err
	}
	return []Route{
		Handle(GetBackpressure, func(c *Call, _ None) (Backpressure, error) {
			c.SetRevision(s.Revision())
			view, etag := s.Backpressure()
			c.setETag(etag, nil)
			if c.who.Role < Admin {
				return forReader(view), nil
			}
			return view, nil
		}),
		Handle(SetBackpressure, func(c *Call, x BackpressureKeys) (Backpressure, error) {
			return write(c, func() (Backpressure, string, error) { return s.SetBackpressure(c.Write, x.Body) })
		}),
		Handle(AmendBackpressure, func(c *Call, x BackpressurePatch) (Backpressure, error) {
			return write(c, func() (Backpressure, string, error) { return s.AmendBackpressure(c.Write, x.Body) })
		}),
		Handle(DropBackpressure, func(c *Call, _ Condition) (Backpressure, error) {
			return write(c, func() (Backpressure, string, error) { return s.DropBackpressure(c.Write) })
		}),
	}
}
