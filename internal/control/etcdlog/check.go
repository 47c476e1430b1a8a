package etcdlog

import (
	"context"
	"errors"
	"fmt"

	"weir/internal/control"
)

// CheckWrite implements [control.WriteChecker] with a transaction whose condition never holds. etcd checks the rights and
// the space for it all the same.
func (l *Log) CheckWrite(ctx context.Context) error {
	h, err := l.head(ctx)
	if err != nil {
		return err
	}
	never := object{"key": l.lastKey, "target": "VERSION", "result": "LESS", "version": 0}
	_, err = l.call(ctx, h.endpoint, "kv/txn", object{"compare": []object{never}, "success": []object{
		{"request_put": object{"key": l.key(h.last + 1), "value": []byte("-")}},
		{"request_put": object{"key": l.lastKey, "value": []byte("-")}},
	}})
	if e, ok := errors.AsType[*refusal](err); ok && e.final() && !e.wantsLogin(false) {
		return fmt.Errorf("%w: %w", control.ErrRefused, err)
	}
	return err
}
