package api

import (
	"cmp"
	"net/http"
	"time"

	"weir/gateway/request/blocklist"
	"weir/internal/base/duration"
)

// The endpoints of blocks. A value may be secret, so it is never a part of a URL.
var (
	ListBlocks = endpoint[None, []blocklist.View](Spec{
		Pattern: "GET /api/v1/blocks",
		Role:    Viewer,
		Summary: "List active blocks, newest first",
	})

	CreateBlock = endpoint[NewBlock, blocklist.View](Spec{
		Pattern:  "POST /api/v1/blocks",
		Role:     Admin,
		Summary:  "Block an address range or dimension value on all gateways, replacing any existing block for the same value",
		Audit:    "block",
		Stores:   true,
		Statuses: []int{http.StatusCreated},
	})

	DeleteBlock = endpoint[IDPath, blocklist.View](Spec{
		Pattern: "DELETE /api/v1/blocks/{id}",
		Role:    Admin,
		Summary: "Remove a block by ID",
		Audit:   "unblock",
		Stores:  true,
	})

	Unblock = endpoint[UnblockCall, blocklist.View](Spec{
		Pattern: "POST /api/v1/unblock",
		Role:    Admin,
		Summary: "Unblock an address range or dimension value",
		Audit:   "unblock",
		Stores:  true,
	})
)

// BlockRequest says what to block, and for how long. Without For and Until, the block lasts until it is removed.
type BlockRequest struct {
	Dimension string    `json:"dimension" doc:"The dimension that the block matches, such as ip."`
	Value     string    `json:"value" doc:"The value to block. Address dimensions also accept a CIDR range, and secret dimensions accept the hash that weir displays."`
	For       string    `json:"for,omitempty" doc:"How long the block lasts, such as 30m, 2h or 7d, up to ten years. A block without an expiry lasts until it is removed."`
	Until     time.Time `json:"until,omitzero" doc:"When the block expires, at most ten years from now. Can't be combined with a duration."`
	Note      string    `json:"note,omitempty" doc:"The reason for the block."`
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
			return BadRequest(`specify either "for" or "until", not both`)
		}
		length, err := duration.Parse(b.For)
		if err != nil {
			return BadRequest("for: " + err.Error())
		}
		b.Until = now.Add(length)
	}
	if left := b.Until.Sub(now); !b.Until.IsZero() && (left <= 0 || left > longestBlock) {
		return BadRequest("a block must expire in the future, at most ten years from now; omit the expiry to block indefinitely")
	}
	return c.Write.setNote(cmp.Or(b.Note, c.Write.Note))
}

// UnblockRequest names what was blocked.
type UnblockRequest struct {
	Dimension string `json:"dimension" doc:"The dimension that the block matches, such as ip."`
	Value     string `json:"value" doc:"The value or address range to unblock."`
}

// UnblockCall asks to end a block.
type UnblockCall struct {
	Body UnblockRequest `body:"json"`
}
