package metering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/admin/api"
	"weir/internal/billing/archive"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
	"weir/internal/usage/recorder"
	"weir/internal/usage/report"
)

// importPrefix begins the name of the directory that an archive is unpacked into.
const importPrefix = ".import-"

// removeLeftovers deletes what an import left in a data directory when its gateway was killed.
func removeLeftovers(dataDir string) {
	list, _ := os.ReadDir(dataDir) // without a directory there are none
	for _, item := range list {
		if strings.HasPrefix(item.Name(), importPrefix) {
			_ = os.RemoveAll(filepath.Join(dataDir, item.Name())) // the next import tries again
		}
	}
}

func (m *Metering) importUsage(c *api.Call, upload api.UsageArchive) (result api.ImportedUsage, err error) {
	parent := cmp.Or(m.process.Conf.Node.DataDir, os.TempDir())
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return result, api.ReportProblem(err)
	}
	removeLeftovers(m.process.Conf.Node.DataDir)
	dir, err := os.MkdirTemp(parent, importPrefix)
	if err != nil {
		return result, api.ReportProblem(err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // it is only a copy
	err = archive.Extract(upload.Tar, dir)
	if errors.Is(err, archive.ErrInvalid) {
		return result, api.BadRequest(err.Error())
	}
	if err != nil {
		return result, api.ReportProblem(err)
	}

	result.Gateway = report.LastName(dir)
	result.Records, err = m.importDir(c.Context(), dir)
	c.Audit("gateway", result.Gateway, "records", result.Records, "note", c.Write.Note)
	if err != nil {
		return result, api.ReportProblem(err)
	}
	result.Closed, err = m.biller.Import(c.Context(), dir)
	if err != nil {
		return result, api.ReportProblem(err)
	}
	view, err := m.reader.Survey(c.Context())
	if err != nil {
		return result, api.ReportProblem(err)
	}
	result.Gaps = slices.DeleteFunc(view.Gaps(), func(g report.Gap) bool { return g.Accepted != nil })
	return result, nil
}

// importDir takes in a copy of a data directory, and returns how many records were new to the fleet.
func (m *Metering) importDir(ctx context.Context, dir string) (uint64, error) {
	if _, err := m.reader.Survey(ctx); err != nil {
		return 0, err
	}
	kept, err := m.recorder.Books()
	if err != nil {
		return 0, err
	}
	in := &intake{store: kept, fleet: m.proof.FleetHolds(), isFile: m.database == nil}
	if filebooks.Exist(dir) {
		if err := filebooks.Export(ctx, dir, in.takePart); err != nil {
			return in.records, fmt.Errorf("importing usage.db: %w", err)
		}
	}
	if err := recorder.Drain(ctx, filepath.Join(dir, journalDir), in, m.process.Log); err != nil {
		return in.records, fmt.Errorf("importing the journal: %w", err)
	}
	return in.records, errors.Join(m.proof.Adopt(ctx, dir), m.reader.Adopt(ctx, dir), in.skipped)
}

// intake gives a store what no store of the fleet has.
type intake struct {
	store   usage.Books
	isFile  bool
	fleet   books.Journals // grows with what is taken
	records uint64
	skipped error // why some parts were left out
}

func (in *intake) takePart(ctx context.Context, h books.History) error {
	lacking := in.fleet.Lacks(h.Journals)
	// A gateway with a usage.db imports a run even if a peer has it from a handover, because the ledger will name this gateway
	// as the run's holder. A handover may also have left out some of the run's hours.
	mayCopy := in.isFile && h.Journals.Parts()[""] == nil
	if lacking == 0 && !mayCopy {
		return nil
	}
	err := in.store.(books.Inventory).Import(ctx, h)
	if errors.Is(err, books.ErrOverlap) {
		in.skipped = fmt.Errorf("part of usage.db was skipped, and the rest was imported: %w", err)
		return nil
	}
	if err != nil {
		return err
	}
	in.fleet.Merge(h.Journals)
	in.records += lacking
	return nil
}

// Take implements usage.Sink.
func (in *intake) Take(ctx context.Context, records []usage.Record) error {
	records = slices.DeleteFunc(records, func(r usage.Record) bool {
		return len(books.Numbers{{r.Number, r.Number}}.Minus(in.fleet.Taken(r.Journal))) == 0
	})
	if len(records) == 0 {
		return nil
	}
	if err := in.store.Take(ctx, records); err != nil {
		return err
	}
	in.records += uint64(len(records))
	return nil
}
