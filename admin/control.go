package admin

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	"weir/control"
)

// ControlStore is the part of a Controller that inspects and repairs the control store.
type ControlStore interface {
	// Control describes the store. If local is set, it does not use the network.
	Control(ctx context.Context, local bool) any
	// BackupStore returns the latest state. If the store cannot confirm it, it returns the gateway's copy.
	BackupStore(context.Context) (b *control.Backup, confirmed bool, err error)
	// RestoreStore replaces the store's content with b, or with the gateway's copy if b is nil. It refuses the copy with ErrConflict
	// if the store is healthy or, unless force is set, if a peer knows more.
	RestoreStore(w *Write, b *control.Backup, force bool) (any, error)
	// AcceptStore makes all gateways follow a rewound store. A healthy store gives ErrConflict.
	AcceptStore(*Write) (any, error)
}

// MaxBackup is the size of the largest backup that the API restores, in bytes.
const MaxBackup = 256 << 20

// boolParameter returns the only query parameter of a call besides note.
func boolParameter(r *http.Request, name string) (bool, error) {
	q, err := query(r, name, "note")
	if err != nil || !q.Has(name) {
		return false, err
	}
	on, err := strconv.ParseBool(cmp.Or(q.Get(name), "true"))
	if err != nil {
		return false, badRequest(name + " must be true or false, not " + quote(q.Get(name)) + ".")
	}
	return on, nil
}

func (s *Server) controlStatus(w http.ResponseWriter, r *http.Request) error {
	local, err := boolParameter(r, "local")
	if err != nil {
		return err
	}
	return sendJSON(w, s.controller.Control(r.Context(), local))
}

func (s *Server) backupStore(w http.ResponseWriter, r *http.Request) error {
	b, confirmed, err := s.controller.BackupStore(r.Context())
	if err != nil {
		return err
	}
	if setRevision(w.Header(), b.Revision); !confirmed {
		w.Header().Set("Weir-Warning", "the control store is away or rewound: this is the gateway's copy, which may lack the latest changes")
	}
	return sendJSON(w, b)
}

func (s *Server) restoreStore(w http.ResponseWriter, r *http.Request) error {
	x, err := writeOf(w, r)
	force, badQuery := boolParameter(r, "force")
	if err = cmp.Or(err, badQuery); err != nil {
		return err
	}
	var b *control.Backup
	if r.ContentLength != 0 {
		body, err := readAny(w, r, MaxBackup)
		if err != nil {
			return err
		}
		b = new(control.Backup)
		if err := cmp.Or(decode(body, b), b.Check()); err != nil {
			return badRequest("The backup is unusable: " + place(body, err).Message + ".")
		}
	}
	v, err := s.controller.RestoreStore(x, b, force)
	s.audit(r, err, "restore the control store", "from_backup", b != nil, "force", force)
	return result(w, v, err)
}

func (s *Server) acceptStore(w http.ResponseWriter, r *http.Request) error {
	x, err := emptyWrite(w, r)
	if err != nil {
		return err
	}
	v, err := s.controller.AcceptStore(x)
	s.audit(r, err, "accept the control store")
	return result(w, v, err)
}
