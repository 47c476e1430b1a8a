package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
)

// withoutCode returns a source file in which each function has given its body to a twin with the blank name:
//
//	func F(n int) int ; func _(n int) int { return n }
//
// The compiler checks the twin, and makes no code for either. Functions that must have a body stay as they are.
func withoutCode(path string) ([]byte, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	offset := files.File(file.Pos()).Offset
	var out []byte
	copied := 0
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if !ok || f.Body == nil || needsBody(f) {
			continue
		}
		body := offset(f.Body.Pos())
		out = append(out, source[copied:body]...)
		out = append(out, "; "...)
		out = append(out, source[offset(f.Pos()):offset(f.Name.Pos())]...)
		out = append(out, '_')
		copied = offset(f.Name.End())
	}
	return append(out, source[copied:]...), nil
}

// needsBody reports whether f is named init, is generic, or is a method of a generic type.
func needsBody(f *ast.FuncDecl) bool {
	if f.Name.Name == "init" || f.Type.TypeParams != nil {
		return true
	}
	if f.Recv == nil {
		return false
	}
	receiver := f.Recv.List[0].Type
	if pointer, ok := receiver.(*ast.StarExpr); ok {
		receiver = pointer.X
	}
	_, plain := receiver.(*ast.Ident)
	return !plain
}
