package api

import (
	"cmp"
	"context"
	"time"

	"weir/control"
	"weir/overlay"
)

// The endpoints that inspect and repair the control store.
var (
	GetControl = endpoint[ControlQuery, ControlView](Spec{
		Pattern: "GET /api/v1/control",
		Role:    Viewer,
		Summary: "Show the control store, and where each gateway stands",
	})

	BackupStore = endpoint[None, *control.Backup](Spec{
		Pattern: "GET /api/v1/control/backup",
		Role:    Admin,
		Summary: "Return the control store's content",
		Slow:    true,
		Headers: map[string]string{
			revisionHeader: revisionHeaders[revisionHeader],
			WarningHeader:  "Set if the store could not confirm the backup.",
		},
	})

	RestoreStore = endpoint[StoreRestore, StoreReplaced](Spec{
		Pattern: "POST /api/v1/control/restore",
		Role:    Admin,
		Summary: "Replace the control store's content with a backup, or with this gateway's copy",
		Audit:   "restore the control store",
		Slow:    true,
		MaxBody: MaxBackup,
		Media:   []string{mediaJSON, anyMedia},
		AtOnce:  2, // each may take MaxBackup several times over
	})

	AcceptStore = endpoint[None, StoreReplaced](Spec{
		Pattern: "POST /api/v1/control/accept",
		Role:    Admin,
		Summary: "Make all gateways follow a rewound control store",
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
			c.Header().Set(WarningHeader, "the control store is away or rewound: this is the gateway's copy, which may lack the latest changes")
		}
		return b, nil
	})
}

// ControlQuery says whom to ask about the store.
type ControlQuery struct {
	Local bool `query:"local" doc:"Answers without asking the store or the other gateways."`
}

// StoreRestore asks to replace the store's content.
type StoreRestore struct {
	Force bool            `query:"force" doc:"Restores this gateway's copy even if another gateway knows more."`
	Body  *control.Backup `body:"json" doc:"A backup. Without one, the gateway's copy is restored."`

	File []byte // a client may send a backup's text in place of Body, so that the gateway judges it unchanged
}

func (x StoreRestore) encodedBody() []byte { return x.File }

func (x *StoreRestore) parseBody(body []byte) error {
	x.Body = new(control.Backup)
	if err := cmp.Or(decodeJSON(body, x.Body), x.Body.Check()); err != nil {
		return BadRequest("The backup is unusable: " + place(body, err).Message + ".")
	}
	return nil
}

func (x *StoreRestore) validate(c *Call) error {
	c.Audit("from_backup", x.Body != nil, "force", x.Force)
	return nil
}

// StoreReplaced is the response to a restore or an accept.
type StoreReplaced struct {
	Revision uint64   `json:"revision"`
	Entries  int      `json:"entries"`
	Durable  bool     `json:"durable"`
	Warnings []string `json:"warnings,omitempty"`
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
	Backend string    `json:"backend"`
	Health  string    `json:"health"`
	Since   time.Time `json:"since"`
	Durable bool      `json:"durable"`
	Members []string  `json:"members,omitempty"`
	Leader  string    `json:"leader,omitempty"`
	control.Position
	Entries  int              `json:"entries"`
	Records  int              `json:"records"`
	Bytes    int              `json:"bytes"`
	Trimmed  time.Time        `json:"trimmed,omitzero"`
	Gateways []ControlGateway `json:"gateways"`
	Warnings []string         `json:"warnings"`
}

// ControlGateway is what one gateway reports about itself, to the API and to its peers.
type ControlGateway struct {
	Name     string `json:"name"`
	Self     bool   `json:"self,omitempty"`
	Store    string `json:"store,omitempty"`
	Separate bool   `json:"separate,omitempty"` // it does not share the asked gateway's store
	Health   string `json:"health"`
	Error    string `json:"error,omitempty"`
	Rules    int    `json:"rules,omitempty"` // It rises when a release gives stored entries a stricter meaning.
	control.Position
	Applied     uint64           `json:"applied"`
	FileError   string           `json:"file_error,omitempty"`
	MisfitCount int              `json:"misfit_count"`
	Misfits     []overlay.Misfit `json:"misfits,omitempty"` // at most 100
}
