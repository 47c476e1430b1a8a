//go:build !linux || portable

package shaping

import (
	"errors"
	"runtime"
)

func readInterfaces() (map[string]linkBytes, error) {
	return nil, errors.New("not supported on " + runtime.GOOS)
}
