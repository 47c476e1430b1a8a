//go:build !linux

package hugepage

import "context"

// Run returns at once.
func (*Advisor) Run(context.Context) {}
