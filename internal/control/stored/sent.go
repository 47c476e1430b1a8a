package stored

import (
	"strings"
	"time"

	"weir/internal/control"
)

const (
	// SentPrefix begins the entries sent/ID, which record the events that the fleet sends only once. A value is the time after
	// which the entry may be pruned, or "never".
	SentPrefix = "sent/"
	// SenderKey is the entry that names the gateway which is sending such events.
	SenderKey = "sender/events"
	// SendAction is the action of the commits that write these entries. The list of changes leaves them out.
	SendAction = "send events"
)

// SentValue returns the value for an event that can't come due again after a time. The zero time means that it always can.
func SentValue(until time.Time) string {
	if until.IsZero() {
		return "never"
	}
	return until.Add(time.Hour).UTC().Format(time.RFC3339) // The hour allows for clocks that differ.
}

func isAboutSending(key string) bool { return strings.HasPrefix(key, SentPrefix) || key == SenderKey }

// keepSent adds the records of sent events that a restored state lacks.
func keepSent(values map[string]string, known, restored *control.State) {
	for e := range known.Entries(SentPrefix) {
		if restored.Get(e.Key).Value == "" {
			values[e.Key] = e.Value
		}
	}
}
