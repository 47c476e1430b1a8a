package reconcile

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"log/slog"
	"regexp"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// statusWriter writes the statuses of the newest translation, one after the other.
type statusWriter struct {
	client client.SubResourceWriter
	log    *slog.Logger
	wake   signal

	mu    sync.Mutex
	queue []client.Object
	// tried has each object's last write. Repeating it is useless: either the cache has not seen it yet, or the cluster's CRD is
	// older than the controller and has dropped a field.
	tried map[types.UID]attempt
}

// attempt identifies a write.
type attempt struct {
	version string
	digest  [sha256.Size]byte
}

var transitionTime = regexp.MustCompile(`"lastTransitionTime":"[^"]*"`)

func attemptOf(object client.Object) attempt {
	text, _ := json.Marshal(object) // An object that was read as JSON can be written as JSON.
	return attempt{version: object.GetResourceVersion(), digest: sha256.Sum256(transitionTime.ReplaceAll(text, nil))}
}

func newStatusWriter(c client.SubResourceWriter, log *slog.Logger) *statusWriter {
	return &statusWriter{client: c, log: log, wake: newSignal()}
}

// replace makes objects the statuses that remain to be written.
func (w *statusWriter) replace(objects []client.Object) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = nil
	tried := map[types.UID]attempt{}
	for _, object := range objects {
		if last := w.tried[object.GetUID()]; last.version == object.GetResourceVersion() && last == attemptOf(object) {
			tried[object.GetUID()] = last
		} else {
			w.queue = append(w.queue, object)
		}
	}
	w.tried = tried
	w.wake.send()
}

func (w *statusWriter) next() client.Object {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		return nil
	}
	object := w.queue[0]
	w.queue = w.queue[1:]
	w.tried[object.GetUID()] = attemptOf(object)
	return object
}

// run writes until ctx ends. After an error, it calls retry to get the statuses again.
func (w *statusWriter) run(ctx context.Context, retry func()) {
	var failed []types.UID
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-again:
			w.forget(failed)
			failed = nil
			again = nil
			retry()
		case <-w.wake:
		}
		for object := w.next(); object != nil && ctx.Err() == nil; object = w.next() {
			// After a conflict or a deletion, the watch starts another pass.
			err := w.client.Update(ctx, object)
			if err == nil || apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
				continue
			}
			if failed == nil {
				w.log.Error("cannot write a status", "kind", kindOf(object), "object", client.ObjectKeyFromObject(object), "error", err)
				again = time.After(retryDelay)
			}
			failed = append(failed, object.GetUID())
		}
	}
}

func (w *statusWriter) forget(objects []types.UID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, uid := range objects {
		delete(w.tried, uid)
	}
}
