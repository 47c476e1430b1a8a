package main

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
)

// listed is a package as `go list` describes it.
type listed struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	ImportMap  map[string]string // for the packages that the standard library vendors
	DepOnly    bool              // outside the module
}

// load type-checks the declarations of the module in dir. It compiles nothing, so an empty build cache costs no time.
func load(dir string) (*module, error) {
	out, err := output(dir, "go", "list", "-pgo=off", "-buildvcs=false", "-deps",
		"-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly", "./...")
	if err != nil {
		return nil, err
	}
	files := token.NewFileSet()
	loaded := map[string]*types.Package{"unsafe": types.Unsafe}
	var own []*types.Package
	// go list prints each package after its imports.
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listed
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		if loaded[p.ImportPath] != nil {
			continue
		}
		pkg, err := p.typeCheck(files, loaded)
		if err != nil {
			return nil, err
		}
		loaded[p.ImportPath] = pkg
		if !p.DepOnly {
			own = append(own, pkg)
		}
	}
	return merge(own)
}

func (p *listed) typeCheck(files *token.FileSet, loaded map[string]*types.Package) (*types.Package, error) {
	var syntax []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		syntax = append(syntax, file)
	}
	config := types.Config{
		IgnoreFuncBodies: true,
		Importer:         importer{loaded: loaded, vendored: p.ImportMap},
	}
	return config.Check(p.ImportPath, files, syntax, nil)
}

// importer finds the imports of one package among those that are loaded.
type importer struct {
	loaded   map[string]*types.Package
	vendored map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if vendored, ok := i.vendored[path]; ok {
		path = vendored
	}
	return i.loaded[path], nil
}
