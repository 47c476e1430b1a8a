package api

import (
	"fmt"
	"io"

	"weir/usage/report"
)

// MaxUsageArchive bounds the usage of one data directory, in bytes.
const MaxUsageArchive = 64 << 30

// The endpoints that find and end gaps in the fleet's usage.
var (
	ListGaps = endpoint[GapsQuery, GapList](Spec{
		Pattern: "GET /api/v1/usage/gaps",
		Role:    Viewer,
		Summary: "List the gaps in the fleet's usage, each with what to do",
	})

	AcceptGaps = endpoint[GapChoice, GapList](Spec{
		Pattern: "POST /api/v1/usage/gaps/accept",
		Role:    Admin,
		Summary: "Close gaps for the fleet, so that invoices are complete without their usage. It needs a note",
		Audit:   "accept usage gaps",
	})

	ImportUsage = endpoint[UsageArchive, ImportedUsage](Spec{
		Pattern: "POST /api/v1/usage/import",
		Role:    Admin,
		Summary: "Take in the usage of a data directory that no gateway runs on. No record counts twice",
		Audit:   "import usage",
		MaxBody: MaxUsageArchive,
		Media:   []string{"application/x-tar"},
		AtOnce:  1,
		Slow:    true,
	})
)

// GapsQuery selects gaps.
type GapsQuery struct {
	Month string `query:"month" doc:"Such as 2026-12, or last. Default: all months."`
	All   bool   `query:"all" doc:"Also the gaps that are accepted."`
}

// GapList is gaps, sorted by gateway and time.
type GapList struct {
	Gaps []report.Gap `json:"gaps"`
}

// maxGapIDs is how many ids fit the server's limit on a request's head.
const maxGapIDs = 400

// GapChoice names gaps.
type GapChoice struct {
	IDs []string `query:"id" doc:"A gap's id; repeat it for up to 400."`
}

func (q *GapChoice) validate(c *Call) error {
	if len(q.IDs) == 0 || len(q.IDs) > maxGapIDs {
		return BadRequest(fmt.Sprintf("Name 1 to %d gaps by id.", maxGapIDs))
	}
	if c.Write.Note == "" {
		return BadRequest("Say in a note why the usage is given up.")
	}
	c.Audit("ids", q.IDs, "note", c.Write.Note)
	return nil
}

// UsageArchive is the files usage* and invoices of a data directory.
type UsageArchive struct {
	Tar io.Reader `body:"stream" doc:"A tar archive of the files and folders usage* and invoices of a data directory."`
}

// ImportedUsage is the outcome of an import.
type ImportedUsage struct {
	Gateway string       `json:"gateway"`          // that last ran on the directory; empty if it doesn't say
	Records uint64       `json:"records"`          // that the fleet did not have
	Closed  []string     `json:"closed,omitempty"` // months whose invoices the fleet did not have
	Gaps    []report.Gap `json:"gaps"`             // that are still open
}
