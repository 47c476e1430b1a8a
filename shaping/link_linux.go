//go:build !portable

package shaping

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// readInterfaces returns the totals of the interfaces in this process's network namespace, by name.
func readInterfaces() (map[string]linkBytes, error) {
	text, err := os.ReadFile("/proc/self/net/dev")
	if err != nil {
		return nil, err
	}
	return parseNetDev(string(text))
}

// parseNetDev parses lines of a name, a colon, eight numbers about receiving and eight about sending. Bytes come first.
func parseNetDev(text string) (map[string]linkBytes, error) {
	const perDirection = 8
	totals := map[string]linkBytes{}
	for line := range strings.Lines(text) {
		name, numbers, found := strings.Cut(line, ":")
		if !found { // a heading
			continue
		}
		name = strings.TrimSpace(name)
		fields := strings.Fields(numbers)
		if len(fields) <= perDirection {
			return nil, fmt.Errorf("/proc/net/dev: the line for %s is too short", name)
		}
		received, receivedErr := strconv.ParseUint(fields[0], 10, 64)
		sent, sentErr := strconv.ParseUint(fields[perDirection], 10, 64)
		if err := errors.Join(receivedErr, sentErr); err != nil {
			return nil, fmt.Errorf("/proc/net/dev: %w", err)
		}
		totals[name] = linkBytes{received: received, sent: sent, loopback: name == "lo"}
	}
	return totals, nil
}
