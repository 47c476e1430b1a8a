package postgres

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// Values of [Code].
const (
	UndefinedTable        = "42P01"
	InsufficientPrivilege = "42501"
	UniqueViolation       = "23505"
	SerializationFailure  = "40001"
)

// ErrInDoubt marks a transaction that may be committed, now or later. After any other error, it had no effect.
var ErrInDoubt = errors.New("no reply from PostgreSQL")

// Code returns the SQLSTATE of an error that the server sent, or "".
func Code(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// Statement is SQL with its arguments.
type Statement struct {
	sql  string
	args [][]byte
}

// SQL returns a statement. Arguments and results are in binary format: text and bytea are their bytes, and a bigint is a [Bigint].
func SQL(sql string, args ...[]byte) Statement { return Statement{sql, args} }

// Bigint encodes an argument.
func Bigint(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// Row is a row of a result. NULL is nil.
type Row [][]byte

// Bigint decodes a column. NULL is 0.
func (r Row) Bigint(column int) uint64 {
	if len(r[column]) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(r[column])
}

// settings apply to one transaction, so they are safe behind a pooler. The timeout keeps abandoned statements from piling up behind a lock.
const settings = `SELECT set_config('lock_timeout', '2s', true),
	set_config('search_path', coalesce(nullif($1::text, ''), quote_ident(current_schema()), ''), true),
	CASE WHEN current_setting('synchronous_commit') IN ('off', 'local') THEN set_config('synchronous_commit', 'on', true) END`

// Exec sends statements once, as one transaction with a synchronous commit. It returns the rows of the last one.
// The statements see only the schema of db's [Home].
func (db *DB) Exec(ctx context.Context, statements ...Statement) ([]Row, error) {
	if err := db.acquire(ctx); err != nil {
		return nil, err
	}
	defer db.release()
	return db.execLocked(ctx, statements...)
}

// Each is Exec for large results. It passes each row to visit, which must not keep the row or call db.
// After an error, the rows that were visited are not the whole result.
func (db *DB) Each(ctx context.Context, visit func(Row), statements ...Statement) error {
	if err := db.acquire(ctx); err != nil {
		return err
	}
	defer db.release()
	return db.streamLocked(ctx, visit, db.withSettings(statements))
}

func (db *DB) withSettings(statements []Statement) []Statement {
	return append([]Statement{SQL(settings, []byte(db.home.path()))}, statements...)
}

func (db *DB) execLocked(ctx context.Context, statements ...Statement) ([]Row, error) {
	return db.sendLocked(ctx, db.withSettings(statements)...)
}

func (db *DB) sendLocked(ctx context.Context, statements ...Statement) (rows []Row, err error) {
	keep := func(row Row) {
		kept := make(Row, len(row))
		for i, value := range row {
			kept[i] = bytes.Clone(value)
		}
		rows = append(rows, kept)
	}
	if err := db.streamLocked(ctx, keep, statements); err != nil {
		return nil, err
	}
	return rows, nil
}

// streamLocked visits the rows of the last statement.
func (db *DB) streamLocked(ctx context.Context, visit func(Row), statements []Statement) error {
	var batch pgconn.Batch
	inBinary := []int16{1}
	for _, s := range statements {
		batch.ExecParams(s.sql, s.args, nil, inBinary, inBinary)
	}
	results := db.conn.ExecBatch(ctx, &batch)
	for n := 1; results.NextResult(); n++ {
		result := results.ResultReader()
		for n == len(statements) && result.NextRow() {
			visit(result.Values())
		}
		_, _ = result.Close() // results keeps the error
	}
	err := results.Close()
	// An ERROR rolls back. A FATAL may follow the commit, and so may a pooler's report of a lost connection (class 08).
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.SeverityUnlocalized == "ERROR" && !strings.HasPrefix(e.Code, "08") {
		return err
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInDoubt, err)
	}
	return nil
}

const (
	pollListening = 900 * time.Millisecond
	pollPooled    = 220 * time.Millisecond
)

// Await repeats a query until it returns a row: at each notification on channel, and at least once a second.
// Other calls wait meanwhile, so Await needs a DB of its own.
func (db *DB) Await(ctx context.Context, channel string, query Statement) error {
	if err := db.acquire(ctx); err != nil {
		return err
	}
	defer db.release()
	every := pollPooled
	if db.listenLocked(ctx, channel) {
		every = pollListening
	}
	for {
		db.notified = false
		if rows, err := db.execLocked(ctx, query); len(rows) > 0 || err != nil {
			return err
		}
		if !db.notified {
			pause, cancel := context.WithTimeout(ctx, every)
			_ = db.conn.WaitForNotification(pause) // the next query reports a broken connection
			cancel()
		}
	}
}

// listenLocked reports whether the connection gets the channel's notifications.
func (db *DB) listenLocked(ctx context.Context, channel string) bool {
	if db.listening == channel {
		return true
	}
	// A pooler announces a made-up process ID. LISTEN would stick to a server connection that other clients share.
	pid, _ := show(ctx, db.conn, "SELECT pg_backend_pid()")
	if pid != fmt.Sprint(db.conn.PID()) || db.conn.Exec(ctx, "LISTEN "+channel).Close() != nil {
		return false
	}
	db.listening = channel
	return true
}
