package sink

// UsageStore is the name of the sink that writes to the usage store. Metrics and alerts have it as a label.
const UsageStore = "books"

// Title returns what messages call a sink.
func Title(name string) string {
	if name == UsageStore {
		return "the usage store"
	}
	return "sink " + name
}
