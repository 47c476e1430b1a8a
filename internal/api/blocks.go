package api

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"weir/internal/blocklist"
)

// The endpoints of blocks. A value may be secret, so it is never a part of a URL.
var (
	ListBlocks = endpoint[None, []blocklist.View](Spec{
		Pattern: "GET /api/v1/blocks",
		Role:    Viewer,
		Summary: "List the blocks that have not ended, the newest first",
	})

	CreateBlock = endpoint[NewBlock, blocklist.View](Spec{
		Pattern:  "POST /api/v1/blocks",
		Role:     Admin,
		Summary:  "Block an address range or a dimension's value at all gateways, or replace its block",
		Audit:    "block",
		Statuses: []int{http.StatusCreated},
	})

	DeleteBlock = endpoint[IDPath, blocklist.View](Spec{
		Pattern: "DELETE /api/v1/blocks/{id}",
		Role:    Admin,
		Summary: "End a block",
		Audit:   "unblock",
	})

	Unblock = endpoint[UnblockCall, blocklist.View](Spec{
		Pattern: "POST /api/v1/unblock",
		Role:    Admin,
		Summary: "End the block of an address range or a dimension's value",
		Audit:   "unblock",
	})
)

// BlockRequest says what to block, and for how long. Without For and Until, the block lasts until it is removed.
type BlockRequest struct {
	Dimension string    `json:"dimension"`
	Value     string    `json:"value"`         // for an address dimension also a range; for a secret one also the hash that outputs show
	For       string    `json:"for,omitempty"` // such as 30m, 2h or 7d
	Until     time.Time `json:"until,omitzero"`
	Note      string    `json:"note,omitempty"`
}

// NewBlock asks for a block.
type NewBlock struct {
	Body BlockRequest `body:"json"`
}

// longestBlock bounds a block that has an end.
const longestBlock = 10 * 365 * 24 * time.Hour

// validate leaves the end in Body.Until.
func (n *NewBlock) validate(c *Call) error {
	b, now := &n.Body, time.Now()
	if b.For != "" {
		if !b.Until.IsZero() {
			return BadRequest(`a block has one end: give either "for" or "until"`)
		}
		length, err := time.ParseDuration(b.For)
		if digits, ok := strings.CutSuffix(b.For, "d"); ok {
			var days uint64
			days, err = strconv.ParseUint(digits, 10, 16)
			length = time.Duration(days) * 24 * time.Hour
		}
		if err != nil {
			return BadRequest(fmt.Sprintf("for: %.60q is not a duration: write one such as 30m, 2h or 7d", b.For))
		}
		b.Until = now.Add(length)
	}
	if left := b.Until.Sub(now); !b.Until.IsZero() && (left <= 0 || left > longestBlock) {
		return BadRequest("a block must end in the future, and within ten years; without an end, it lasts until it is removed")
	}
	return c.Write.setNote(cmp.Or(b.Note, c.Write.Note))
}

// UnblockRequest names what was blocked.
type UnblockRequest struct {
	Dimension string `json:"dimension"`
	Value     string `json:"value"`
}

// UnblockCall asks to end a block.
type UnblockCall struct {
	Body UnblockRequest `body:"json"`
}
