//go:build linux

package kubernetes

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"weir/tests/tutorial"
)

func TestTutorial(t *testing.T) {
	needCluster(t)
	awaitFreshPeriod(24*time.Hour, maxLoadTime) // the month must not end meanwhile
	deployApplication(t, "default")
	page, err := os.ReadFile("../../docs/tutorials/fleet-on-kubernetes.md")
	must(t, err)
	checkout := filepath.Dir(save(t, "values.yaml", tutorial.CodeBlocks(string(page), "yaml helm")))
	deploy, err := filepath.Abs("../../deploy")
	must(t, err)
	must(t, os.Symlink(deploy, filepath.Join(checkout, "deploy")))
	follow := tutorial.Session(t, func(script string) {
		shell := exec.Command("bash", "-c", script)
		shell.Dir = checkout
		_, err := output(shell)
		must(t, err)
	})
	for _, step := range tutorial.Steps(t, string(page)) {
		follow(step)
	}
}
