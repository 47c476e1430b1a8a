package pglog

import (
	"context"
	"fmt"
	"slices"

	"weir/internal/control"
	"weir/internal/remote/postgres"
)

const (
	// obstacle writes nothing, and leaves no error in the server's log.
	obstacle = `SELECT reason FROM (SELECT CASE
		WHEN current_setting('transaction_read_only') = 'on'
			THEN 'PostgreSQL is read-only: point control.postgres at the primary, or turn default_transaction_read_only off'
		WHEN NOT has_any_column_privilege(to_regclass('weir_control'), 'INSERT')
			THEN 'the role may not insert into weir_control: ask a DBA to run the SQL that ` + "`weir control migrations`" + ` prints'
		WHEN to_regclass('weir_control') IS NULL AND NOT has_schema_privilege(current_schema(), 'CREATE')
			THEN 'the role may not create the table weir_control: ask a DBA to run the SQL that ` + "`weir control migrations`" + ` prints'
		END) AS found (reason) WHERE reason IS NOT NULL`

	nameFleet = `SELECT set_config('weir.fleet', $1::text, true)`
	// rehearsal adds a record and takes it back.
	rehearsal = `DO $$ BEGIN
		IF to_regclass('weir_control') IS NULL THEN ` + schema + `; END IF;
		INSERT INTO weir_control (fleet, n, data) SELECT current_setting('weir.fleet'), coalesce(max(n), 0) + 1, '-'
			FROM weir_control WHERE fleet = current_setting('weir.fleet');
		RAISE SQLSTATE 'WR000';
	EXCEPTION WHEN SQLSTATE 'WR000' THEN NULL;
	END $$`
)

// CheckWrite implements [control.WriteChecker]. It asks for the mode and the rights. After a refused record it also rehearses
// one, because only that shows the end of other causes, such as a full disk.
func (l *Log) CheckWrite(ctx context.Context) error {
	if !l.settled() {
		if _, err := l.locate(ctx); err != nil {
			return err
		}
	}
	rows, err := l.db.Exec(ctx, postgres.SQL(obstacle))
	switch {
	case err != nil:
		return err
	case len(rows) > 0:
		return fmt.Errorf("%w: %s", control.ErrRefused, rows[0][0])
	case !l.refused.Load():
		return nil
	}
	_, err = l.db.Exec(ctx, postgres.SQL(lock), postgres.SQL(nameFleet, l.fleet), postgres.SQL(rehearsal))
	if isRefusal(err) {
		return fmt.Errorf("%w: %w", control.ErrRefused, err)
	}
	if err == nil {
		l.refused.Store(false)
	}
	return err
}

// isRefusal reports whether the server has answered a statement with an error. Those of a login, a connection or a shutdown
// mean that it is away.
func isRefusal(err error) bool {
	code := postgres.Code(err)
	return code != "" && !slices.Contains([]string{"08", "28", "3D", "57"}, code[:2]) && code != tooManyConnections
}

const tooManyConnections = "53300"
