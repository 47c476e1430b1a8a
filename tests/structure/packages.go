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
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// manyMethods is the number of methods above which the report lists a type.
const manyMethods = 40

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

// source is a parsed package of production code.
type source struct {
	name  string      // its path in the module
	files []*ast.File // without those for other systems
	lines int         // with them
}

// module is the packages outside tests/, and what is needed to check their types.
type module struct {
	fset     *token.FileSet
	imports  types.Importer
	packages []source
}

// load parses the module in the working directory. Imports come from the build cache of an ordinary build without a profile.
func load() (*module, error) {
	out, err := goCommand("list", "-pgo=off", "-buildvcs=false", "-deps", "-export",
		"-json=ImportPath,Dir,Export,GoFiles,IgnoredGoFiles,DepOnly", "./...")
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	m := &module{fset: token.NewFileSet()}
	m.imports = importer.ForCompiler(m.fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); { // a package comes after its imports
		var pkg struct {
			ImportPath, Dir, Export string
			GoFiles, IgnoredGoFiles []string
			DepOnly                 bool
		}
		if err := list.Decode(&pkg); err != nil {
			return nil, err
		}
		exports[pkg.ImportPath] = pkg.Export
		if pkg.DepOnly || len(pkg.GoFiles) == 0 || strings.HasPrefix(pkg.ImportPath, "weir/tests") {
			continue
		}
		s := source{name: strings.TrimPrefix(pkg.ImportPath, "weir/")}
		for i, name := range slices.Concat(pkg.GoFiles, pkg.IgnoredGoFiles) {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(m.fset, filepath.Join(pkg.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			s.lines += m.fset.File(file.Pos()).LineCount()
			if i < len(pkg.GoFiles) {
				s.files = append(s.files, file)
			}
		}
		m.packages = append(m.packages, s)
	}
	return m, nil
}

// printPackages prints the size and the largest ring of each package outside tests/, and then the large types.
func printPackages() error {
	m, err := load()
	if err != nil {
		return err
	}
	fmt.Print("| package | files | lines | largest ring | files in the ring |\n|---|---:|---:|---:|---|\n")
	total := 0
	for _, p := range m.packages {
		ring, err := largestRing(m.fset, p.files, m.imports)
		if err != nil {
			return err
		}
		fmt.Printf("| %s | %d | %d | %d | %s |\n", p.name, len(p.files), p.lines, len(ring), strings.Join(ring, " "))
		total += p.lines
	}
	fmt.Print("\n| type | methods |\n|---|---:|\n")
	for _, p := range m.packages {
		methods := countMethods(p.files)
		for _, name := range slices.Sorted(maps.Keys(methods)) {
			if methods[name] > manyMethods {
				fmt.Printf("| %s.%s | %d |\n", p.name, name, methods[name])
			}
		}
	}
	fmt.Printf("\n%d lines of production code, comments and blank lines included\n", total)
	return nil
}

// countMethods returns how many methods each type declares. Promoted methods count only for the type that declares them.
func countMethods(files []*ast.File) map[string]int {
	counts := map[string]int{}
	for _, file := range files {
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv != nil {
				receiver := strings.Trim(types.ExprString(f.Recv.List[0].Type), "(*)")
				name, _, _ := strings.Cut(receiver, "[")
				counts[name]++
			}
		}
	}
	return counts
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
