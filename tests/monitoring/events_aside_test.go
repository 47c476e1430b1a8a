package monitoring

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
)

// pickyHook is a webhook that answers 400 to events that contain a text.
type pickyHook struct {
	*harness.Server
	refuses atomic.Value // a string; the empty one is in every event
	taken   harness.LockedBuffer
}

// startWithPickyHook starts a gateway that sends limit.reached to the webhook "billing".
func startWithPickyHook(t *testing.T, refuses string) (*harness.Weir, *pickyHook) {
	h := new(pickyHook)
	h.refuses.Store(refuses)
	h.Server = harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if strings.Contains(string(body), h.refuses.Load().(string)) {
			http.Error(w, "unknown customer"+strings.Repeat(".", 500)+"the end", http.StatusBadRequest)
			return
		}
		fmt.Fprintf(&h.taken, "%s\n", body)
	})
	return harness.Start(t, eventsConfig+`
listeners: [{name: web, address: "@web"}]
routes: [{name: ok, respond: {status: 200}}]
events: {webhooks: [{name: billing, url: "http://@hook", types: [limit.reached]}]}
`, map[string]string{"hook": h.Addr}), h
}

func awaitSinkMetric(w *harness.Weir, name string, want float64) {
	w.T.Helper()
	harness.Eventually(w.T, 40*time.Second, fmt.Sprint(name, " = ", want), func() bool {
		return w.Metric(name, "webhook:billing") == want
	})
}

func TestWebhookThatRefusesEverythingIsDown(t *testing.T) {
	t.Parallel()
	w, hook := startWithPickyHook(t, "")
	tenants := []string{"acme", "beta", "zeta"}
	for _, tenant := range tenants {
		exceedPlan(w, tenant)
	}
	awaitSinkMetric(w, "weir_sink_up", 0)
	awaitSinkMetric(w, "weir_sink_pending", 3)
	w.AwaitStatus("sink webhook:billing is failing", true)
	w.Ctl(t, "status", 0, "sink webhook:billing is failing", "400", "unknown customer", "0 dropped")
	w.Ctl(t, "events set-aside", 0, "no events are set aside", "retrying", "unknown customer")
	w.Ctl(t, "events discard --all", 0, "0 discarded")
	if _, view := w.Admin("GET", "/api/v1/sinks", ""); strings.Contains(view, "the end") {
		t.Errorf("want only the start of the response in %s", view)
	}

	hook.refuses.Store("nothing at all")
	awaitSinkMetric(w, "weir_sink_pending", 0)
	awaitSinkMetric(w, "weir_sink_up", 1)
	for _, tenant := range tenants {
		if n := strings.Count(hook.taken.String(), `"subject":"`+tenant); n != 1 {
			t.Errorf("the event of %s arrived %d times", tenant, n)
		}
	}
}

func TestRefusedEventIsSetAsideAndSentAgain(t *testing.T) {
	t.Parallel()
	const path = "/api/v1/events/set-aside"
	w, hook := startWithPickyHook(t, `"subject":"bad`)
	exceedPlan(w, "bad-1")
	exceedPlan(w, "bad-2")
	// The good event could overtake bad-2, whose refusal would then look like an outage.
	harness.Eventually(t, 40*time.Second, "both events have been refused", func() bool {
		_, retrying := w.Admin("GET", path, "")
		return strings.Contains(retrying, "bad-1") && strings.Contains(retrying, "bad-2")
	})
	exceedPlan(w, "good")
	awaitSinkMetric(w, "weir_sink_set_aside", 2)
	awaitSinkMetric(w, "weir_sink_up", 1)
	harness.Eventually(t, 10*time.Second, "the alert", w.AlertsShow("events_set_aside"))
	w.Stop()

	w = w.Again()
	awaitSinkMetric(w, "weir_sink_set_aside", 2)
	w.Ctl(t, "status", 0, "2 set aside", "weir events set-aside")
	w.Ctl(t, "events set-aside", 0, "webhook:billing", "bad-1", "bad-2", "unknown customer")
	w.Ctl(t, "events set-aside --limit 1", 0, "and 1 more")
	w.Ctl(t, "events set-aside --sink kafka", 1, "there is no event sink")
	var list struct {
		Events []struct{ Event struct{ ID, Subject string } }
	}
	_, _, text := w.API("GET", path, "", 200)
	harness.NoError(t, json.Unmarshal([]byte(text), &list))
	ids := map[string]string{}
	for _, e := range list.Events {
		ids[e.Event.Subject] = e.Event.ID
	}

	// None of these may lose an event.
	w.API("DELETE", path, "", 400)
	w.API("DELETE", path+"?id=", "", 404)
	w.API("DELETE", path+"?id=unknown&id="+ids["bad-1"], "", 404)
	w.API("DELETE", path+"?all=true&id="+ids["bad-1"], "", 400)
	w.API("DELETE", path+"?all=true&dry_run=true", "", 400)
	w.Ctl(t, "events discard", 2, "--all")
	w.Ctl(t, "events resend --all", 1, "0 delivered", "unknown customer", "2 still set aside")

	hook.refuses.Store("nothing at all")
	w.Ctl(t, "events resend "+ids["bad-1"], 0, "1 delivered")
	w.Ctl(t, "events discard --all --sink webhook:billing", 0, "1 discarded")
	w.Stop()
	w.Again().Ctl(t, "events set-aside", 0, "no events are set aside")
	taken := hook.taken.String()
	if strings.Count(taken, "\n") != 2 || !strings.Contains(taken, ids["bad-1"]) || !strings.Contains(taken, "good") {
		t.Errorf("want the events of good and bad-1, got:\n%s", taken)
	}
}

func TestRetriedEventsAreDiscardedOrOutliveTheirSink(t *testing.T) {
	t.Parallel()
	w, hook := startWithPickyHook(t, "")
	exceedPlan(w, "acme")
	exceedPlan(w, "beta")
	var list struct {
		Retrying []struct{ Event struct{ ID string } }
	}
	harness.Eventually(t, 40*time.Second, "two retried events", func() bool {
		_, _, text := w.API("GET", "/api/v1/events/set-aside", "", 200)
		harness.NoError(t, json.Unmarshal([]byte(text), &list))
		return len(list.Retrying) == 2
	})
	w.Ctl(t, "events discard "+list.Retrying[0].Event.ID, 0, "1 discarded")

	const warning = "sink webhook:billing was removed but has undelivered events (1 in total)"
	w.Rewrite(t, "name: billing", "name: other")
	w.Ctl(t, "reload", 0, warning)
	w.Ctl(t, "status", 0, warning)
	w.StatusSays(warning, true)
	w.Ctl(t, "events set-aside --sink webhook:billing", 0, "sink removed", list.Retrying[1].Event.ID)

	hook.refuses.Store("nothing at all")
	w.Rewrite(t, "name: other", "name: billing")
	w.Ctl(t, "reload", 0)
	harness.Eventually(t, 10*time.Second, "the event", func() bool { return strings.Contains(hook.taken.String(), list.Retrying[1].Event.ID) })
	w.StatusSays(warning, false)
}
