package api

import (
	"cmp"
	"context"
	"time"

	"weir/internal/control"
	"weir/internal/control/overlay"
)

// The endpoints that inspect and repair the control store.
var (
	GetControl = endpoint[ControlQuery, ControlView](Spec{
		Pattern: "GET /api/v1/control",
		Role:    Viewer,
		Summary: "Show the control store's status on each gateway",
	})

	BackupStore = endpoint[None, *control.Backup](Spec{
		Pattern: "GET /api/v1/control/backup",
		Role:    Admin,
		Summary: "Download a backup of the control store",
		Slow:    true,
		Headers: map[string]string{
			revisionHeader: revisionHeaders[revisionHeader],
			WarningHeader:  "Present if the backup could not be verified against the control store.",
		},
	})

	RestoreStore = endpoint[StoreRestore, StoreReplaced](Spec{
		Pattern: "POST /api/v1/control/restore",
		Role:    Admin,
		Summary: "Restore the control store from a backup or from this gateway's copy",
		Audit:   "restore the control store",
		Stores:  true,
		Slow:    true,
		MaxBody: MaxBackup,
		Media:   []string{mediaJSON, anyMedia},
		AtOnce:  2, // each may take MaxBackup several times over
	})

	AcceptStore = endpoint[None, StoreReplaced](Spec{
		Pattern: "POST /api/v1/control/accept",
		Role:    Admin,
		Summary: "Make all gateways accept a control store that has lost changes",
		Audit:   "accept the control store",
	})
)

// WarningHeader says why a backup may lack changes, or what keeps a change from having its full effect.
const WarningHeader = "Weir-Warning"

// BackupRoute returns the route of BackupStore.
func BackupRoute(backup func(context.Context) (b *control.Backup, confirmed bool, err error)) Route {
	return Handle(BackupStore, func(c *Call, _ None) (*control.Backup, error) {
		b, confirmed, err := backup(c.Context())
		if err != nil {
			return nil, err
		}
		c.SetRevision(b.Revision)
		if !confirmed {
			c.Header().Set(WarningHeader, "the control store is unavailable or has lost changes, so this backup is the gateway's copy and may be missing recent changes")
		}
		return b, nil
	})
}

// ControlQuery says whom to ask about the store.
type ControlQuery struct {
	Local bool `query:"local" doc:"Return this gateway's view without contacting the control store or other gateways."`
}

// StoreRestore asks to replace the store's content.
type StoreRestore struct {
	Force bool            `query:"force" doc:"Restore this gateway's copy even if another gateway has a newer one."`
	Body  *control.Backup `body:"json" doc:"The backup to restore. If omitted, this gateway's copy is restored."`

	File []byte // a client may send a backup's text in place of Body, so that the gateway judges it unchanged
}

func (x StoreRestore) encodedBody() []byte { return x.File }

func (x *StoreRestore) parseBody(body []byte) error {
	x.Body = new(control.Backup)
	if err := cmp.Or(decodeJSON(body, x.Body), x.Body.Check()); err != nil {
		return BadRequest("The backup is invalid: " + place(body, err).Message + ".")
	}
	return nil
}

func (x *StoreRestore) validate(c *Call) error {
	c.Audit("from_backup", x.Body != nil, "force", x.Force)
	return nil
}

// StoreReplaced is the response to a restore or an accept.
type StoreReplaced struct {
	Revision uint64   `json:"revision" doc:"The control store's new revision."`
	Entries  int      `json:"entries" doc:"The number of entries in the control store."`
	Durable  bool     `json:"durable" doc:"Whether stored changes survive a restart."`
	Warnings []string `json:"warnings,omitempty" doc:"Warnings about the control store."`
}

// The health of a gateway's connection to the control store.
const (
	HealthOK          = "ok"
	HealthAway        = "away"
	HealthRefusing    = "refusing" // the store can be read, and takes no changes
	HealthRewound     = "rewound"
	HealthUnreachable = "unreachable" // the gateway itself did not answer
)

// ControlView is the response to GET /api/v1/control.
type ControlView struct {
	Backend string    `json:"backend" doc:"The control store's backend: file, raft, etcd or postgres."`
	Health  string    `json:"health" doc:"The control store's state: ok, away (unavailable), refusing (read-only) or rewound (has lost changes)."`
	Since   time.Time `json:"since" doc:"When the control store entered its current state."`
	Durable bool      `json:"durable" doc:"Whether stored changes survive a restart."`
	Members []string  `json:"members,omitempty" doc:"The Raft members. Present only for the raft backend."`
	Leader  string    `json:"leader,omitempty" doc:"The current Raft leader, if any."`
	control.Position
	Entries  int              `json:"entries" doc:"The number of entries in the control store."`
	Records  int              `json:"records" doc:"The number of records in the control store's log."`
	Bytes    int              `json:"bytes" doc:"The size of the control store's log, in bytes."`
	Trimmed  time.Time        `json:"trimmed,omitzero" doc:"When the log was last trimmed. Omitted if it has never been trimmed."`
	Gateways []ControlGateway `json:"gateways" doc:"The control store status reported by each gateway."`
	Warnings []string         `json:"warnings" doc:"Warnings about the control store."`
}

// ControlGateway is what one gateway reports about itself, to the API and to its peers.
type ControlGateway struct {
	Name     string `json:"name" doc:"The gateway's name."`
	Self     bool   `json:"self,omitempty" doc:"Whether this is the gateway that served the request."`
	Store    string `json:"store,omitempty" doc:"An identifier that is the same on gateways that share a control store."`
	Separate bool   `json:"separate,omitempty" doc:"Whether the gateway uses a different control store than the gateway that served the request."`
	Health   string `json:"health" doc:"The state of the gateway's control store: ok, away (unavailable), refusing (read-only), rewound (has lost changes), or unreachable if the gateway did not respond."`
	Error    string `json:"error,omitempty" doc:"The gateway's current control store error, if any."`
	Rules    int    `json:"rules,omitempty" doc:"The version of the logic that the gateway uses to interpret stored entries. The version increases when a release interprets entries more strictly."`
	control.Position
	Applied     uint64           `json:"applied" doc:"The latest revision that the gateway has applied."`
	FileError   string           `json:"file_error,omitempty" doc:"Why the gateway can't write control.db."`
	MisfitCount int              `json:"misfit_count" doc:"The number of stored entries that the gateway rejected."`
	Misfits     []overlay.Misfit `json:"misfits,omitempty" doc:"Up to 100 of the stored entries that the gateway rejected."`
}
