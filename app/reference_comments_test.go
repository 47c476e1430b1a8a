package app

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// comments holds the module's structs, by their names in the OpenAPI document.
type comments map[string]commented

type commented struct {
	fields   map[string]string // by JSON name
	embedded []string
}

// of returns the comment of a struct's field, or "".
func (c comments) of(name, field string) string {
	text := c[name].fields[field]
	for _, inner := range c[name].embedded {
		text = cmp.Or(text, c.of(inner, field))
	}
	return text
}

func schemaName(pkg, name string) string {
	capitalize := func(word string) string { return strings.ToUpper(word[:1]) + word[1:] }
	if pkg == "api" {
		return capitalize(name)
	}
	return capitalize(pkg) + capitalize(name)
}

func readComments(t *testing.T, root string) comments {
	all := comments{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && slices.Contains([]string{"tests", "testdata", "node_modules", "admin", ".git"}, d.Name()) {
			return fs.SkipDir
		}
		if filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err == nil {
			all.add(file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func (c comments) add(file *ast.File) {
	for node := range ast.Preorder(file) {
		spec, isType := node.(*ast.TypeSpec)
		if !isType {
			continue
		}
		if s, isStruct := spec.Type.(*ast.StructType); isStruct {
			if found := readStruct(file.Name.Name, s); len(found.fields)+len(found.embedded) > 0 {
				c[schemaName(file.Name.Name, spec.Name.Name)] = found
			}
		}
	}
}

func readStruct(pkg string, s *ast.StructType) commented {
	found := commented{fields: map[string]string{}}
	for _, f := range s.Fields.List {
		if f.Tag != nil {
			name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
			found.fields[name] = strings.TrimSpace(cmp.Or(f.Comment.Text(), f.Doc.Text()))
			continue
		}
		if f.Names != nil {
			continue
		}
		embedded := f.Type
		if pointer, is := embedded.(*ast.StarExpr); is {
			embedded = pointer.X
		}
		switch e := embedded.(type) {
		case *ast.Ident:
			found.embedded = append(found.embedded, schemaName(pkg, e.Name))
		case *ast.SelectorExpr:
			found.embedded = append(found.embedded, schemaName(e.X.(*ast.Ident).Name, e.Sel.Name))
		}
	}
	return found
}
