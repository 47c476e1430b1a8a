package admin

import (
	"context"

	"weir/control"
)

// These serve TestRoles. The black-box tests check the calls against real stores.

func (*gateway) Control(context.Context, bool) any                       { return nil }
func (*gateway) RestoreStore(*Write, *control.Backup, bool) (any, error) { return "restored", nil }
func (*gateway) AcceptStore(*Write) (any, error)                         { return "accepted", nil }

func (*gateway) BackupStore(context.Context) (*control.Backup, bool, error) {
	return &control.Backup{}, true, nil
}
