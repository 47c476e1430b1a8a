package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// goCommand runs the go command and returns its output.
func goCommand(args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w", args[0], err)
	}
	return out, nil
}

// printPackages prints the size and the largest ring of each package outside tests/.
func printPackages() error {
	out, err := goCommand("list", "-pgo=off", "-deps", "-export", "-json", "./...")
	if err != nil {
		return err
	}
	fset, exports := token.NewFileSet(), map[string]string{}
	imports := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })

	fmt.Print("| package | files | lines | largest ring | files in the ring |\n|---|---:|---:|---:|---|\n")
	total := 0
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); { // a package comes after its imports
		var pkg struct {
			ImportPath, Dir, Export string
			GoFiles, IgnoredGoFiles []string
			DepOnly                 bool
		}
		if err := list.Decode(&pkg); err != nil {
			return err
		}
		exports[pkg.ImportPath] = pkg.Export
		if pkg.DepOnly || len(pkg.GoFiles) == 0 || strings.HasPrefix(pkg.ImportPath, "weir/tests") {
			continue
		}
		var files []*ast.File
		lines := 0
		for i, name := range slices.Concat(pkg.GoFiles, pkg.IgnoredGoFiles) {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(fset, filepath.Join(pkg.Dir, name), nil, 0)
			if err != nil {
				return err
			}
			lines += fset.File(file.Pos()).LineCount()
			if i < len(pkg.GoFiles) { // files for other systems count as lines only
				files = append(files, file)
			}
		}
		ring, err := largestRing(fset, files, imports)
		if err != nil {
			return err
		}
		fmt.Printf("| %s | %d | %d | %d | %s |\n", pkg.ImportPath, len(files), lines, len(ring), strings.Join(ring, " "))
		total += lines
	}
	fmt.Printf("\n%d lines of production code, comments and blank lines included\n", total)
	return nil
}

// largestRing returns the largest set of a package's files that all depend on each other, directly or not. A file depends on
// another if it uses a name declared there, fields and methods included.
func largestRing(fset *token.FileSet, files []*ast.File, imports types.Importer) ([]string, error) {
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	pkg, err := (&types.Config{Importer: imports}).Check("", fset, files, info)
	if err != nil {
		return nil, err
	}
	name := func(pos token.Pos) string {
		return strings.TrimSuffix(filepath.Base(fset.Position(pos).Filename), ".go")
	}
	var names []string
	for _, file := range files {
		names = append(names, name(file.Pos()))
	}
	type edge struct{ from, to string }
	reaches := map[edge]bool{}
	for use, declared := range info.Uses {
		if declared.Pkg() == pkg {
			reaches[edge{name(use.Pos()), name(declared.Pos())}] = true
		}
	}
	for _, via := range names { // Warshall's transitive closure
		for _, from := range names {
			for _, to := range names {
				if reaches[edge{from, via}] && reaches[edge{via, to}] {
					reaches[edge{from, to}] = true
				}
			}
		}
	}
	var largest []string
	for _, a := range names {
		ring := slices.DeleteFunc(slices.Clone(names), func(b string) bool { return !reaches[edge{a, b}] || !reaches[edge{b, a}] })
		if len(ring) > max(1, len(largest)) {
			largest = ring
		}
	}
	return largest, nil
}
