package controlstore

import (
	"context"
	"time"

	"weir/internal/control/pglog"
	"weir/internal/remote/postgres"
)

const placesTimeout = time.Second // for the peers to tell which log they follow

// home returns the schema of a store in PostgreSQL, or nil.
func (s *Store) home() *postgres.Home {
	if log, ok := s.backend.external.(*pglog.Log); ok {
		return log.Home()
	}
	return nil
}

// recognizeTables lets a store in PostgreSQL tell this fleet's table by the log that this gateway or a peer has a copy of.
func (s *Store) recognizeTables() {
	home := s.home()
	if home == nil {
		return
	}
	home.Known = func() []postgres.Place { return []postgres.Place{{ID: s.store.State().Log}} }
	home.Peers = func(ctx context.Context) (places []postgres.Place) {
		ctx, cancel := context.WithTimeout(ctx, placesTimeout)
		defer cancel()
		for _, position := range s.positions(ctx) {
			places = append(places, postgres.Place{ID: position.Log})
		}
		return places
	}
}
