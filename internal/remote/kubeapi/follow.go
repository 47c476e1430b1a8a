package kubeapi

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/printable"
	"weir/internal/files/textfile"
)

const (
	pageLength = 200      // objects that one request asks for
	maxPage    = 64 << 20 // bytes
	maxObjects = 100_000  // of one list
	maxEvent   = 4 << 20  // bytes of one object; etcd stores 1.5 MiB at most

	listTimeout = 30 * time.Second // for one page
	watchTime   = 2 * time.Minute  // until the API server ends a watch, and checks the credentials again; up to twice that

	// The bounds of the pause after a failure.
	minRetry = 500 * time.Millisecond
	maxRetry = 3 * time.Second

	// A RoleBinding takes a moment to reach the API server's authorizer. So for the first second, a 403 is no failure.
	grantTime  = time.Second
	grantRetry = 50 * time.Millisecond
)

// Metadata is what weir reads of the metadata of an object or a list.
type Metadata struct {
	Name, ResourceVersion string
	Labels                map[string]string
	Continue              string // Only a list has it.
}

// Object is a type that a Kubernetes object is decoded into.
type Object interface{ Meta() Metadata }

// Handler receives what [Follow] finds, on the goroutine of Follow.
type Handler[T Object] interface {
	// Listed replaces all objects. doubt says why the last watch failed; lists alone follow changes only slowly.
	Listed(all []T, doubt error)
	// Watching says that a watch is open, so the objects are current.
	Watching()
	// Changed adds, replaces or deletes one object.
	Changed(object T, isDeleted bool)
	// Failed says why the objects may be outdated. Follow has logged the error.
	Failed(error)
}

// Watch says which objects to follow.
type Watch struct {
	Access   Access
	Path     string     // of the collection
	Selector url.Values // a labelSelector or a fieldSelector
	Kind     string     // such as Secret
	Resource string     // Resource names the objects in the advice about permissions.

	Log    *slog.Logger
	Outage string          // Outage is the log message for a failure.
	Retry  <-chan struct{} // A signal on Retry ends the pause after a failure. Retry may be nil.
}

// Follow lists, and then watches until that fails, and so on until ctx ends. Only a request that fails is an outage.
// A watch that breaks or expires (410) is routine, and the next list makes up for it.
func Follow[T Object](ctx context.Context, w Watch, h Handler[T]) {
	f := &follower[T]{Watch: w, handler: h, client: acquireClient(w.Access, w.Log)}
	defer f.client.release()
	f.outages = outageLog{client: f.client, log: w.Log, message: w.Outage}
	began := time.Now()
	retry := backoff.Backoff{Min: minRetry, Max: maxRetry}
	for ctx.Err() == nil {
		err := f.list(ctx)
		if err == nil {
			listed := time.Now()
			err = f.keepWatching(ctx)
			if time.Since(listed) > maxRetry {
				retry.Reset()
			}
		}
		if statusOf(err) == http.StatusForbidden && time.Since(began) < grantTime {
			f.watchError = nil
			backoff.Sleep(ctx, grantRetry)
			continue
		}
		if err != nil && ctx.Err() == nil {
			f.outages.failed(err, time.Now())
			h.Failed(err)
		}
		backoff.SleepOrWake(ctx, retry.Next(), w.Retry)
	}
}

// follower is the state of one call of Follow.
type follower[T Object] struct {
	Watch
	handler Handler[T]
	client  *client
	outages outageLog

	version    string // The handler has the objects as of this resource version.
	watchError error  // why the last watch could not be opened
}

// get adds to a refusal what to do about it.
func (f *follower[T]) get(ctx context.Context, query url.Values) (*http.Response, error) {
	maps.Copy(query, f.Selector)
	response, err := f.client.get(ctx, f.Path+"?"+query.Encode())
	switch statusOf(err) {
	case http.StatusUnauthorized:
		return nil, fmt.Errorf("%w: check the token or the client certificate", err)
	case http.StatusForbidden:
		return nil, fmt.Errorf("%w: grant the `list` and `watch` permissions on %s", err, f.Resource)
	}
	return response, err
}

// page is a part of a list.
type page[T Object] struct {
	Kind     string
	Metadata Metadata
	Items    []T
}

func (f *follower[T]) list(ctx context.Context) error {
	var all []T
	query := url.Values{"limit": {strconv.Itoa(pageLength)}}
	for {
		p, err := f.getPage(ctx, query)
		if err != nil {
			return err
		}
		all = append(all, p.Items...)
		if len(all) > maxObjects {
			return fmt.Errorf("the namespace has more than %d %s: delete those that are unused", maxObjects, printable.Plural(f.Kind))
		}
		if p.Metadata.Continue == "" {
			f.version = p.Metadata.ResourceVersion
			f.handler.Listed(all, f.watchError)
			return nil
		}
		query.Set("continue", p.Metadata.Continue)
	}
}

func (f *follower[T]) getPage(ctx context.Context, query url.Values) (p page[T], err error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	response, err := f.get(ctx, query)
	if err != nil {
		return p, err
	}
	defer response.Body.Close()
	body, err := textfile.ReadAll(response.Body, maxPage)
	if err != nil {
		return p, fmt.Errorf("reading the %s: %w", printable.Plural(f.Kind), err)
	}
	if err := json.Unmarshal(body, &p); err != nil || p.Kind != f.Kind+"List" {
		return p, fmt.Errorf("%s did not return a list of %s: check that it is a Kubernetes API server", f.Access.Server, printable.Plural(f.Kind))
	}
	return p, nil
}

// keepWatching opens one watch after another, until a list is needed. It returns an error if a watch could not be opened.
func (f *follower[T]) keepWatching(ctx context.Context) error {
	for {
		resume, err := f.watch(ctx)
		if statusOf(err) == http.StatusGone {
			return nil
		}
		f.watchError = err
		if !resume {
			return err
		}
	}
}

// watch applies changes until the watch ends. It reports whether another can go on from there.
func (f *follower[T]) watch(ctx context.Context) (resume bool, err error) {
	began := time.Now()
	duration := backoff.Between(watchTime, 2*watchTime)
	ctx, cancel := context.WithTimeout(ctx, duration+listTimeout)
	defer cancel()
	response, err := f.get(ctx, url.Values{
		"watch":               {"true"},
		"allowWatchBookmarks": {"true"},
		"resourceVersion":     {f.version},
		"timeoutSeconds":      {strconv.Itoa(int(duration.Seconds()))},
	})
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	f.outages.ended()
	f.handler.Watching()

	if why := f.applyAll(response); why != nil {
		f.Log.Debug("listing the "+f.Kind+"s again", "why", why)
		return false, nil
	}
	return time.Since(began) > time.Second, nil // one that ends at once needs a pause
}

// applyAll takes the events of a watch. It returns nil if the API server has ended the watch in good order.
func (f *follower[T]) applyAll(response *http.Response) error {
	events := bufio.NewScanner(response.Body)
	events.Buffer(nil, maxEvent)
	for events.Scan() {
		if err := f.apply(events.Bytes()); err != nil {
			return err
		}
	}
	return events.Err()
}

func (f *follower[T]) apply(line []byte) error {
	var event struct {
		Type   string
		Object T
	}
	if err := json.Unmarshal(line, &event); err != nil {
		return err
	}
	switch event.Type {
	case "ADDED", "MODIFIED", "DELETED":
		f.handler.Changed(event.Object, event.Type == "DELETED")
	case "BOOKMARK":
	default:
		var status struct{ Object struct{ Message string } }
		_ = json.Unmarshal(line, &status) // The message is only for the debug log.
		return errors.New(status.Object.Message)
	}
	f.version = event.Object.Meta().ResourceVersion
	return nil
}
