// Package postgres runs statements on the primary of a PostgreSQL cluster, directly or through a pooler in transaction mode.
// It uses only pgx's protocol layer, which keeps the binary small.
package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"weir/internal/remote/failover"
	"weir/internal/remote/outbound"
)

const (
	connectTimeout = 3 * time.Second // for each address, unless connect_timeout is given
	checkTimeout   = time.Second     // an idle connection that stays silent for this long is replaced
)

// DB is one connection, which is made on demand and replaced when it breaks. Concurrent calls take turns.
type DB struct {
	dsn  *outbound.Credential
	home *Home
	turn chan struct{} // holds a token during a call, and guards the rest

	conn      *pgconn.PgConn
	connDSN   string // that conn was made with
	askedPath string // the search_path in connDSN
	host      int    // the last one that was the primary
	listening string
	notified  bool
	closed    bool
}

// Open checks a connection string in either of libpq's forms. It does not use the network, and its errors do not quote the string.
func Open(dsn string) (*DB, error) {
	if err := Check(dsn); err != nil {
		return nil, err
	}
	return &DB{dsn: outbound.NewCredential(dsn, ""), home: new(Home), turn: make(chan struct{}, 1)}, nil
}

// Another returns a second connection that shares db's connection string, also after SetDSN.
func (db *DB) Another() *DB {
	return &DB{dsn: db.dsn, home: db.home, turn: make(chan struct{}, 1)}
}

// SetDSN replaces the connection string by one with the same [Target]. The next call connects with it. The previous
// string stays in use while the server accepts only that. SetDSN does not wait for a call.
func (db *DB) SetDSN(dsn string) { db.dsn.Set(dsn) }

// UsesPreviousDSN reports whether the server refuses the connection string and still accepts the one before it.
func (db *DB) UsesPreviousDSN() bool { return db.dsn.UsesPrevious() }

// Close waits for the current call, and closes the connection.
func (db *DB) Close() {
	db.turn <- struct{}{}
	defer db.release()
	db.closed = true
	hangUp(db.conn)
}

// acquire takes the turn, with a connection on which a primary has just answered.
func (db *DB) acquire(ctx context.Context) (err error) {
	select {
	case db.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	check, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if db.closed {
		err = net.ErrClosed
	} else if db.conn == nil || db.dsn.Due(db.connDSN) || requirePrimary(check, db.conn) != nil {
		err = db.reconnect(ctx)
	}
	if err != nil {
		db.release()
	}
	return err
}

func (db *DB) release() { <-db.turn }

func (db *DB) reconnect(ctx context.Context) (err error) {
	hangUp(db.conn)
	db.conn = nil
	db.listening = ""
	var refused atomic.Bool
	try := func(dsn string) error { return db.connectToPrimary(ctx, dsn, &refused) }
	db.connDSN, err = db.dsn.Login(try, func(error) bool { return refused.Load() })
	return err
}

// connectToPrimary sets db.conn. It sets refused if a server refuses the credentials.
func (db *DB) connectToPrimary(ctx context.Context, dsn string, refused *atomic.Bool) error {
	hosts, err := usable.parse(dsn) // reads renewed certificates and password files
	if err != nil {
		return err
	}
	if hosts[0].shuffle {
		db.host = rand.IntN(len(hosts))
	}
	db.askedPath = hosts[0].searchPath()
	conns := make([]*pgconn.PgConn, len(hosts))
	winner, err := failover.First(ctx, len(hosts), func(ctx context.Context, i int) (err error) {
		conns[i], err = db.connect(ctx, hosts[(db.host+i)%len(hosts)].Config)
		if code := Code(err); strings.HasPrefix(code, "28") || code == "08P01" { // PgBouncer sends the latter
			refused.Store(true)
		}
		return err
	})
	for i, conn := range conns {
		if i == winner {
			db.conn, db.host = conn, (db.host+i)%len(hosts)
		} else {
			hangUp(conn)
		}
	}
	return err
}

func (db *DB) connect(ctx context.Context, config *pgconn.Config) (*pgconn.PgConn, error) {
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, connectTimeout)
	config.ValidateConnect = requirePrimary
	config.OnNotification = func(*pgconn.PgConn, *pgconn.Notification) { db.notified = true }

	// After a timeout, pgconn dials again to cancel the statement. That would make a commit visible that a synchronous standby lacks.
	var connected atomic.Bool
	defer connected.Store(true)
	dial := config.DialFunc
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if connected.Load() {
			return nil, net.ErrClosed
		}
		return dial(ctx, network, address)
	}
	return pgconn.ConnectConfig(ctx, config)
}

func requirePrimary(ctx context.Context, conn *pgconn.PgConn) error {
	readOnly, err := show(ctx, conn, "SHOW transaction_read_only")
	if err == nil && readOnly != "off" {
		return errors.New("the server is a standby or read-only: add the primary to the connection string")
	}
	return err
}

// show returns the single value of a query.
func show(ctx context.Context, conn *pgconn.PgConn, query string) (string, error) {
	results, err := conn.Exec(ctx, query).ReadAll()
	if err != nil || len(results) == 0 || len(results[0].Rows) == 0 {
		return "", cmp.Or(err, fmt.Errorf("%s returned nothing", query))
	}
	return string(results[0].Rows[0][0]), nil
}

func hangUp(conn *pgconn.PgConn) {
	if conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
		defer cancel()
		_ = conn.Close(ctx)
		_ = conn.Conn().Close() // pgconn lingers on a broken connection
	}
}
