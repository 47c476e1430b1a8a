// Package pgbooks keeps a fleet's usage in PostgreSQL. docs/usage-stores.md describes the schema.
//
// Each write is one transaction, sent in one piece, that begins with the same advisory lock. Gateways therefore cannot deadlock.
// They mostly add to the same rows, so row locks would make them take turns too. Queries take no lock.
package pgbooks

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"time"

	"weir/internal/remote/postgres"
	"weir/internal/usage/books"
)

const (
	// Keepalives free the lock if a gateway's machine vanishes while it sends a transaction. Compiling a statement takes longer than it saves.
	settings = `SELECT set_config('tcp_keepalives_idle', '5', true), set_config('tcp_keepalives_interval', '2', true),
		set_config('lock_timeout', '10s', true), set_config('jit', 'off', true)`
	lock = `SELECT pg_advisory_xact_lock(x'77656972'::int, 2)` // the key spells "weir"

	transactionTimeout = time.Minute
)

// Books implements usage.Books and books.Importer.
type Books struct {
	writer, reader *postgres.DB // a long query does not delay records
	options        books.Options
}

// Open checks the connection string. It does not use the network.
func Open(dsn string, options books.Options) (*Books, error) {
	writer, err := postgres.Open(dsn)
	if err != nil {
		return nil, err
	}
	return &Books{writer: writer, reader: writer.Another(), options: options}, nil
}

// SetPassword replaces the connection string by one that differs only in its password or TLS options. The previous one
// stays in use while the server accepts only that.
func (b *Books) SetPassword(dsn string) { b.writer.SetDSN(dsn) }

// UsesPreviousPassword reports whether the server refuses the password and still accepts the one before it.
func (b *Books) UsesPreviousPassword() bool { return b.writer.UsesPreviousDSN() }

// Close closes the connections.
func (b *Books) Close() error {
	b.writer.Close()
	b.reader.Close()
	return nil
}

// sql returns a statement. A string argument is sent as text, an int64 as bigint, and any other as json.
func sql(text string, args ...any) postgres.Statement {
	encoded := make([][]byte, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			encoded[i] = []byte(arg)
		case int64:
			encoded[i] = postgres.Bigint(uint64(arg))
		default:
			encoded[i] = encodeJSON(arg)
		}
	}
	return postgres.SQL(text, encoded...)
}

// unescaper undoes the escapes that encoding/json writes for characters outside ASCII. Its first pair skips escaped backslashes.
var unescaper = strings.NewReplacer(`\\`, `\\`, `\u2028`, "\u2028", `\u2029`, "\u2029", `\ufffd`, "\ufffd")

// encodeJSON returns JSON that a database in SQL_ASCII accepts too. Such a database stores any bytes, but can't decode those escapes.
func encodeJSON(v any) []byte {
	text, _ := json.Marshal(v) // callers pass only strings and integers, which cannot fail
	if !bytes.Contains(text, []byte(`\u`)) {
		return text
	}
	return []byte(unescaper.Replace(string(text)))
}

// exec bounds one transaction, so that a connection that goes silent during a long fold or import does not hold up records.
func exec(ctx context.Context, db *postgres.DB, statements ...postgres.Statement) ([]postgres.Row, error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()
	return db.Exec(ctx, statements...)
}

// get decodes a query's single value by way of JSON. NULL leaves into as it is.
func get(ctx context.Context, db *postgres.DB, into any, query string, args ...any) error {
	rows, err := exec(ctx, db, sql("SELECT to_json(("+query+"))", args...))
	if err != nil || len(rows[0][0]) == 0 {
		return err
	}
	return json.Unmarshal(rows[0][0], into)
}

// write runs statements as one transaction under the lock.
func write(ctx context.Context, db *postgres.DB, statements ...postgres.Statement) error {
	statements = append([]postgres.Statement{sql(settings), sql(lock)}, statements...)
	for {
		// A stricter isolation level than the default hides the previous writer's rows.
		if _, err := exec(ctx, db, statements...); postgres.Code(err) != postgres.SerializationFailure {
			return err
		}
	}
}

// isPeriod is the condition for the period of a statement from forPeriod.
const isPeriod = `(day_starts, day_ends, starts, ends) = (` + periodValues + `)`
const periodValues = `to_timestamp($1::bigint), to_timestamp($2::bigint), to_timestamp($3::bigint), to_timestamp($4::bigint)`

// forPeriod returns a statement whose first four arguments are a period.
func forPeriod(text string, p books.Period, args ...any) postgres.Statement {
	return sql(text, append([]any{p.Day.Start, p.Day.End, p.Start, p.End}, args...)...)
}

// date returns a day's date. It looks at noon, because an imported day may have been cut in another zone.
func (b *Books) date(day books.Span) string {
	return time.Unix((day.Start+day.End)/2, 0).In(b.options.Location()).Format(time.DateOnly)
}
