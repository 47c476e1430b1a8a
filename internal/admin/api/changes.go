package api

import (
	"bytes"
	"cmp"
	"strconv"

	"weir/internal/control/overlay"
)

// The endpoints about the history of changes. A write is one commit, and compares If-Match with the revision.
var (
	ListChanges = endpoint[ChangesQuery, []overlay.Change](Spec{
		Pattern: "GET /api/v1/changes",
		Role:    Viewer,
		Summary: "List the changes, newest first",
		Headers: revisionHeaders,
	})

	GetChange = endpoint[ChangePath, overlay.Change](Spec{
		Pattern: "GET /api/v1/changes/{id}",
		Role:    Viewer,
		Summary: "Show a change",
	})

	ApplyChanges = endpoint[Changes, *overlay.Result](Spec{
		Pattern: "POST /api/v1/changes",
		Role:    Admin,
		Summary: "Apply several changes atomically",
		Audit:   "apply",
		Stores:  true,
		Headers: revisionHeaders,
		MaxBody: MaxConfig,
	})

	RestoreChange = endpoint[Undo, *overlay.Result](Spec{
		Pattern: "POST /api/v1/changes/{id}/restore",
		Role:    Admin,
		Summary: "Roll back to the state immediately after a given change",
		Audit:   "restore",
		Stores:  true,
		Headers: revisionHeaders,
	})

	RevertChange = endpoint[Undo, *overlay.Result](Spec{
		Pattern: "POST /api/v1/changes/{id}/revert",
		Role:    Admin,
		Summary: "Undo one change",
		Audit:   "revert",
		Stores:  true,
		Headers: revisionHeaders,
	})
)

var revisionHeaders = map[string]string{revisionHeader: "The control store's revision."}

const maxChanges = 100_000

// ChangesQuery selects changes.
type ChangesQuery struct {
	Limit  Limit  `query:"limit" default:"100" doc:"The maximum number of changes to return, up to 100,000."`
	Before uint64 `query:"before" default:"0" doc:"Return only changes before this revision. Use 0 to start with the newest change."`
	Only   string `query:"only" default:"all" enum:"all,customers,config" doc:"Which changes to return: 'customers' for changes to customers and API keys, 'config' for all other changes, or 'all'."`
}

// ChangePath names a change by its revision.
type ChangePath struct {
	ID uint64 `path:"id" doc:"The change's revision."`
}

// Commit is what the writes of several entries have in common.
type Commit struct {
	Condition
	DryRun bool `query:"dry_run" doc:"Preview the change without applying it."`
}

// Changes is a batch of changes.
type Changes struct {
	Commit
	Body overlay.Batch `body:"json"`
}

func (x *Changes) parseBody(body []byte) error {
	if !bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) {
		return BadRequest(`The body must be a JSON object, such as {"delete_policies": ["trial"]}.`)
	}
	if err := decodeJSON(body, &x.Body); err != nil {
		return BadRequest(malformed, place(body, err))
	}
	return nil
}

func (x *Changes) validate(c *Call) error {
	if x.Body.Prune && x.Body.Policies == nil {
		return BadRequest(`"prune" requires a "policies" list of the policies to keep. To delete all stored policies, send "policies": [].`)
	}
	return c.Write.setNote(cmp.Or(x.Body.Note, c.Write.Note))
}

// Undo names the change to restore or revert.
type Undo struct {
	Commit
	ChangePath
	Customers       bool `query:"customers" doc:"When a restore undoes configuration changes, also undo changes to customers and API keys."`
	ReviveKeys      bool `query:"revive_keys" doc:"Reactivate API keys that were revoked, rotated or removed."`
	ReviveCustomers bool `query:"revive_customers" doc:"When restoring, also lift suspensions and recreate deleted customers."`
	Annotations     bool `query:"annotations" doc:"When reverting, also undo silences, planned events and false alarm marks."`
}

func (x *Undo) validate(c *Call) error {
	c.Write.Undo = overlay.UndoOptions{
		Customers:       x.Customers,
		ReviveKeys:      x.ReviveKeys,
		ReviveCustomers: x.ReviveCustomers,
		Annotations:     x.Annotations,
	}
	c.action += " " + strconv.FormatUint(x.ID, 10)
	return nil
}

// History is the changes that were made through the API.
type History interface {
	Revision() uint64
	Changes(limit int, before uint64) []overlay.Change
	// ChangesOf lists only the changes of customers and keys, or all but those.
	ChangesOf(customers bool, limit int, before uint64) []overlay.Change
	Change(id uint64) (overlay.Change, error)
	Apply(*Write, *overlay.Batch) (*overlay.Result, error)
	RestoreChange(w *Write, id uint64) (*overlay.Result, error)
	RevertChange(w *Write, id uint64) (*overlay.Result, error)
}

// HistoryRoutes returns the routes below /api/v1/changes.
func HistoryRoutes(h History) []Route {
	begin := func(c *Call, x Commit) error {
		c.Write.DryRun = x.DryRun
		return c.Require(func() string { return strconv.FormatUint(h.Revision(), 10) })
	}
	undo := func(do func(*Write, uint64) (*overlay.Result, error)) func(*Call, Undo) (*overlay.Result, error) {
		return func(c *Call, x Undo) (*overlay.Result, error) {
			if err := begin(c, x.Commit); err != nil {
				return nil, err
			}
			return do(c.Write, x.ID)
		}
	}
	return []Route{
		Handle(ListChanges, func(c *Call, q ChangesQuery) ([]overlay.Change, error) {
			c.SetRevision(h.Revision())
			limit := min(q.Limit.Int(), maxChanges)
			if q.Only != "all" {
				return h.ChangesOf(q.Only == "customers", limit, q.Before), nil
			}
			return h.Changes(limit, q.Before), nil
		}),
		Handle(GetChange, func(_ *Call, p ChangePath) (overlay.Change, error) { return h.Change(p.ID) }),
		Handle(ApplyChanges, func(c *Call, x Changes) (*overlay.Result, error) {
			if err := begin(c, x.Commit); err != nil {
				return nil, err
			}
			return h.Apply(c.Write, &x.Body)
		}),
		Handle(RestoreChange, undo(h.RestoreChange)),
		Handle(RevertChange, undo(h.RevertChange)),
	}
}
