package api

import (
	"fmt"
	"io"

	"weir/internal/usage/report"
)

// MaxUsageArchive bounds the usage of one data directory, in bytes.
const MaxUsageArchive = 64 << 30

// The endpoints that find and end gaps in the fleet's usage.
var (
	ListGaps = endpoint[GapsQuery, GapList](Spec{
		Pattern: "GET /api/v1/usage/gaps",
		Role:    Viewer,
		Summary: "List the gaps in the fleet's usage and how to fix them",
	})

	AcceptGaps = endpoint[GapChoice, GapList](Spec{
		Pattern: "POST /api/v1/usage/gaps/accept",
		Role:    Admin,
		Summary: "Accept gaps so that invoices are treated as complete without the missing usage; requires a note",
		Audit:   "accept usage gaps",
	})

	ImportUsage = endpoint[UsageArchive, ImportedUsage](Spec{
		Pattern: "POST /api/v1/usage/import",
		Role:    Admin,
		Summary: "Import usage from a data directory that is no longer in use, skipping duplicate records",
		Audit:   "import usage",
		MaxBody: MaxUsageArchive,
		Media:   []string{"application/x-tar"},
		AtOnce:  1,
		Slow:    true,
	})
)

// GapsQuery selects gaps.
type GapsQuery struct {
	Month string `query:"month" doc:"The month to list gaps for, such as 2026-12, or 'last' for the previous month. Defaults to all months."`
	All   bool   `query:"all" doc:"Include gaps that have been accepted."`
}

// GapList is gaps, sorted by gateway and time.
type GapList struct {
	Gaps []report.Gap `json:"gaps" doc:"The gaps, sorted by gateway and time."`
}

// maxGapIDs is how many ids fit the server's limit on a request's head.
const maxGapIDs = 400

// GapChoice names gaps.
type GapChoice struct {
	IDs []string `query:"id" doc:"The ID of a gap to accept. Required, and can be repeated up to 400 times."`
}

func (q *GapChoice) validate(c *Call) error {
	if len(q.IDs) == 0 || len(q.IDs) > maxGapIDs {
		return BadRequest(fmt.Sprintf("Specify 1 to %d gaps with the `id` parameter.", maxGapIDs))
	}
	if c.Write.Note == "" {
		return BadRequest("A note is required. Explain why you are accepting the missing usage.")
	}
	c.Audit("ids", q.IDs, "note", c.Write.Note)
	return nil
}

// UsageArchive is the files usage* and invoices of a data directory.
type UsageArchive struct {
	Tar io.Reader `body:"stream" doc:"A tar archive of the usage* and invoices files and directories from a data directory."`
}

// ImportedUsage is the outcome of an import.
type ImportedUsage struct {
	Gateway string       `json:"gateway" doc:"The gateway that last used the data directory. Empty if unknown."`
	Records uint64       `json:"records" doc:"The number of usage records that were imported, excluding duplicates."`
	Closed  []string     `json:"closed,omitempty" doc:"The closed months whose invoices were imported, excluding months that the fleet already had."`
	Gaps    []report.Gap `json:"gaps" doc:"The gaps that are still open after the import."`
}
