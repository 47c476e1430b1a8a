package blocklist

import (
	"time"

	"weir/gateway/request"
)

// View is a block as operators see it.
type View struct {
	ID        string    `json:"id" doc:"The block's ID."`
	Dimension string    `json:"dimension" doc:"The dimension that the block matches, such as ip."`
	Value     string    `json:"value" doc:"The blocked value or address range, hashed if the dimension is secret."`
	Since     time.Time `json:"since" doc:"When the block was created."`
	Until     time.Time `json:"until,omitzero" doc:"When the block expires. Omitted if it lasts until it is removed."`
	Who       string    `json:"who" doc:"The name of the admin token that created the block."`
	Note      string    `json:"note,omitempty" doc:"The reason for the block."`
	Problem   string    `json:"problem,omitempty" doc:"Why the block has no effect on this gateway."`
	Warnings  *[]string `json:"warnings,omitempty" doc:"Warnings about the change. Present only in the response to a change."`
}

// View returns what may be shown of b, or nil if b is nil.
func (b *Block) View(rules *request.Rules) *View {
	if b == nil {
		return nil
	}
	return &View{
		ID:        b.ID(),
		Dimension: b.Dimension,
		Value:     b.Shown(rules),
		Since:     b.Since,
		Until:     b.Until,
		Who:       b.Who,
		Note:      b.Note,
		Problem:   b.Problem(rules),
	}
}

// Problems returns how many blocks that have not ended are without effect, by the reason.
func (l *List) Problems(rules *request.Rules, now time.Time) map[string]int {
	type kind struct{ dimension, hashKey string }
	reasons, counts := map[kind]string{}, map[string]int{}
	for _, b := range l.All() {
		k := kind{b.Dimension, b.HashKey}
		dependsOnValue := b.Dimension == "route" || b.Dimension == "plan"
		if _, known := reasons[k]; !known || dependsOnValue {
			reasons[k] = b.Problem(rules)
		}
		if reasons[k] != "" && !b.Ended(now) {
			counts[reasons[k]]++
		}
	}
	return counts
}

// Count returns how many blocks have not ended.
func (l *List) Count(now time.Time) (n int) {
	for _, b := range l.All() {
		if !b.Ended(now) {
			n++
		}
	}
	return n
}
