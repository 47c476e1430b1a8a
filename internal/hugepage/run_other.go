//go:build !linux

package hugepage

import "context"

// Run returns at once.
func Run(context.Context) {}
