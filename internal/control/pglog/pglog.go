// Package pglog keeps the control log in the PostgreSQL table weir_control.
//
// The writer names each record's number. A sequence would commit out of order, and readers would miss rows.
package pglog

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"weir/internal/control"
	"weir/internal/remote/failover"
	"weir/internal/remote/postgres"
)

const (
	// Writers take turns, even while the table does not exist. The key spells "weir".
	lock   = `SELECT pg_advisory_xact_lock(x'77656972'::int, 1)`
	schema = `CREATE TABLE IF NOT EXISTS weir_control (fleet text, n bigint, data bytea NOT NULL, PRIMARY KEY (fleet, n))`
	exists = `SELECT 1 WHERE to_regclass('weir_control') IS NOT NULL`
	last   = `(SELECT coalesce(max(n), 0) FROM weir_control WHERE fleet = $1::text)`
	insert = `WITH added AS (
			INSERT INTO weir_control (fleet, n, data) SELECT $1::text, $2::bigint, $3::bytea WHERE $2 = 1 + ` + last + ` RETURNING n
		) SELECT pg_notify('weir_control', '') FROM added`
	// One statement sees one snapshot. A page ends after $3 records, or once it exceeds $4 bytes.
	read = `SELECT head.n, page.n, page.data FROM ` + last + ` AS head (n) LEFT JOIN (
			SELECT n, data, sum(length(data)) OVER (ORDER BY n) - length(data) AS start
			FROM weir_control WHERE fleet = $1 AND n >= $2 ORDER BY n LIMIT $3
		) AS page ON start <= $4 ORDER BY page.n`
	moved = `SELECT 1 WHERE $2 <> ` + last
	trim  = `DELETE FROM weir_control WHERE fleet = $1 AND n < $2`
)

// Log is a [control.Log] that uses two connections.
type Log struct {
	db, waiter *postgres.DB
	fleet      []byte
	hasTable   atomic.Bool               // polling a missing table would fill the server's log with errors
	refused    atomic.Bool               // the server has refused the last record
	foundAt    atomic.Pointer[time.Time] // nil while no schema is known to have records of the fleet
}

// New returns the log of the named fleet. It does not use the network. The first Append creates the table if it is missing.
func New(dsn, name string) (*Log, error) {
	db, err := postgres.Open(dsn)
	if err != nil {
		return nil, err
	}
	return &Log{db: db, waiter: db.Another(), fleet: []byte(name)}, nil
}

// SetPassword replaces the connection string by one that differs only in its password or TLS options. The previous one
// stays in use while the server accepts only that.
func (l *Log) SetPassword(dsn string) { l.db.SetDSN(dsn) }

// UsesPreviousPassword reports whether the server refuses the password and still accepts the one before it.
func (l *Log) UsesPreviousPassword() bool { return l.db.UsesPreviousDSN() }

// Append implements [control.Log].
func (l *Log) Append(ctx context.Context, n uint64, data []byte) error {
	if l.settled() && n > 1 {
		return l.insert(ctx, n, data)
	}
	at, err := l.locate(ctx)
	if err == nil && n == 1 && at.exists && !at.keyed { // the dump's first record would collide with this one
		err = errRestoring
	}
	if err != nil {
		return fmt.Errorf("%w: %w", control.ErrAway, err)
	}
	if err := l.insert(ctx, n, data); err != nil {
		return err
	}
	l.Home().Use(postgres.Place{ID: identify(control.Record{N: n, Data: data}), Schema: at.schema})
	return nil
}

// insert writes a record, and creates the table if it is missing.
func (l *Log) insert(ctx context.Context, n uint64, data []byte) error {
	add := postgres.SQL(insert, l.fleet, postgres.Bigint(n), data)
	rows, err := l.db.Exec(ctx, postgres.SQL(lock), add)
	if postgres.Code(err) == postgres.UndefinedTable {
		if rows, err = l.db.Exec(ctx, postgres.SQL(lock), postgres.SQL(schema), add); err != nil {
			err = fmt.Errorf("creating the table weir_control: %w: ask a DBA to run the SQL that `weir control migrations` prints", err)
		}
	}
	switch code := postgres.Code(err); {
	case errors.Is(err, postgres.ErrInDoubt):
		return err
	case err == nil && len(rows) == 0:
		return control.ErrBehind
	case code == postgres.UniqueViolation, code == postgres.SerializationFailure: // a stricter isolation level hid the other writer's row
		return control.ErrBehind
	case isRefusal(err):
		l.refused.Store(true)
		return fmt.Errorf("%w: %w", control.ErrRefused, err)
	case err != nil:
		return fmt.Errorf("%w: %w", control.ErrAway, err)
	}
	l.refused.Store(false)
	return nil
}

// Read implements [control.Log]. A missing table is an empty log.
func (l *Log) Read(ctx context.Context, from uint64) (page control.Page, err error) {
	if !l.settled() {
		if at, err := l.locate(ctx); !at.exists {
			return page, err
		}
	}
	rows, err := l.db.Exec(ctx, postgres.SQL(read, l.fleet, postgres.Bigint(from), postgres.Bigint(control.PageRecords), postgres.Bigint(control.MaxRecord)))
	if postgres.Code(err) == postgres.UndefinedTable {
		l.hasTable.Store(false)
		l.foundAt.Store(nil)
		return page, nil
	}
	for _, row := range rows {
		if page.Last = row.Bigint(0); row[1] != nil {
			page.Records = append(page.Records, control.Record{N: row.Bigint(1), Data: row[2]})
		}
	}
	if err == nil && page.Last == 0 {
		l.foundAt.Store(nil)
	}
	return page, err
}

// Wait implements [control.Log].
func (l *Log) Wait(ctx context.Context, after uint64) {
	query := postgres.SQL(moved, l.fleet, postgres.Bigint(after))
	if !l.hasTable.Load() {
		query = postgres.SQL(exists)
	}
	if l.waiter.Await(ctx, "weir_control", query) != nil {
		failover.Pause(ctx) // the server may have no second connection to spare
	}
}

// Trim implements [control.Log].
func (l *Log) Trim(ctx context.Context, below uint64) error {
	_, err := l.db.Exec(ctx, postgres.SQL(trim, l.fleet, postgres.Bigint(below)))
	return err
}

// Close implements [control.Log].
func (l *Log) Close() error {
	l.db.Close()
	l.waiter.Close()
	return nil
}
