// Command structure measures how easy a checkout of weir is to read. It prints the files that a request enters, the largest
// ring of files in each package, the types with many methods, and the lines of production code.
//
//	go run ./tests/structure CHECKOUT
//
// It changes nothing in the checkout, which may be of any commit.
package main

import (
	"fmt"
	"os"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: structure CHECKOUT")
		os.Exit(2)
	}
	err := os.Chdir(os.Args[1])
	if err == nil {
		err = printEntered()
	}
	if err == nil {
		err = printPackages()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "structure:", err)
		os.Exit(1)
	}
}
