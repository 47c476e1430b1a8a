package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const reloadFiles = 1_000

// spreadRoutes moves the numbered routes of a largeConfig into reloadFiles files in dir, and returns the text that includes them.
func spreadRoutes(text, dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	var main strings.Builder
	var routes []string
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "  - {name: r") {
			routes = append(routes, line)
		} else {
			main.WriteString(line)
		}
	}
	const each = reloadRoutes / reloadFiles
	for i := range reloadFiles {
		part := "routes:\n" + strings.Join(routes[i*each:(i+1)*each], "")
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%04d.yaml", i)), []byte(part), 0o644); err != nil {
			return "", err
		}
	}
	fmt.Fprintf(&main, "include: [%q]\n", filepath.Join(dir, "*.yaml"))
	return main.String(), nil
}
