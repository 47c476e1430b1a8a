// Systems checks that weir compiles for other systems:
//
//	go run ./tests/systems windows/amd64 darwin/arm64
//
// Most of a build goes into machine code, which nobody runs here. So this program also wraps the compiler, and has it only check
// the types of each function.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const (
	wrapArg = "wrap" // the first argument when the go command calls this program in place of a tool
	cheap   = "-N -l -dwarf=false"

	// typesOnly is a compiler flag that only the wrapper knows. It keeps the results apart from real ones in the build cache.
	typesOnly = "-types-only"
)

func main() {
	var err error
	if args := os.Args[1:]; len(args) > 1 && args[0] == wrapArg {
		err = runTool(args[1], args[2:])
	} else {
		err = compileAll(args)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "systems:", err)
		os.Exit(1)
	}
}

func compileAll(targets []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for _, target := range targets {
		system, processor, ok := strings.Cut(target, "/")
		if !ok {
			return fmt.Errorf("%q is not a target such as windows/amd64", target)
		}
		fmt.Println("compile", target)
		cmd := exec.Command("go", "list", "-export", "-toolexec='"+self+"' "+wrapArg,
			"-gcflags=all="+cheap+" "+typesOnly, ".")
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+processor, "GOGC=400")
		cmd.Stderr = os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}
	}
	return nil
}

// runTool runs a tool of the go command. With typesOnly, the compiler gets rewritten copies of the source files.
func runTool(tool string, args []string) error {
	if i := slices.Index(args, typesOnly); i >= 0 {
		args = slices.Delete(args, i, i+1)
		args = slices.DeleteFunc(args, func(arg string) bool { return arg == "-complete" }) // it demands bodies
		dir, err := os.MkdirTemp("", "weir-systems-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(dir) }() // they are only copies
		for i := len(args) - 1; i >= 0 && strings.HasSuffix(args[i], ".go"); i-- {
			source, err := withoutCode(args[i])
			if err != nil {
				return err
			}
			args[i] = filepath.Join(dir, filepath.Base(args[i]))
			if err := os.WriteFile(args[i], source, 0o600); err != nil {
				return err
			}
		}
	}
	cmd := exec.Command(tool, args...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	return cmd.Run()
}
