package server_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

func (*gateway) Forecast(_ context.Context, policy, key, route string, limit int) (any, error) {
	return fmt.Sprintln(policy, key, route, limit), nil
}

func TestForecastQuery(t *testing.T) {
	w := ask(open().Handler(), "GET /api/v1/forecast?route=r&key=k&policy=p", "")
	if !strings.Contains(w.Body.String(), "p k r 100") {
		t.Error(w.Body)
	}

}
