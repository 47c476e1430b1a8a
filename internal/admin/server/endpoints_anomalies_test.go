package server_test

import (
	"strings"
	"testing"

	"weir/internal/monitor/analytics"
)

func (*gateway) Anomalies() analytics.Report {
	return analytics.Report{Anomalies: []analytics.Anomaly{{Status: analytics.Open}, {Status: analytics.Ended}, {Status: analytics.Wrong}}}
}

func TestAnomaliesAreFiltered(t *testing.T) {
	for query, want := range map[string]int{"": 2, "status=all": 3, "status=Open,wrong": 2, "limit=1": 1, "status=new": 0, "since=1h": 0} {
		w := ask(closed().Handler(), "GET /api/v1/anomalies?"+query, "", bearerOf(viewerToken))
		if strings.Count(w.Body.String(), `"id"`) != want || (w.Code == 400) != (want == 0) {
			t.Errorf("%s: %d %s, want %d anomalies", query, w.Code, w.Body, want)
		}
	}
}
