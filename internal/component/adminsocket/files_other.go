//go:build !unix

package adminsocket

func openFileLimit() (files int, known bool) { return 0, false }
