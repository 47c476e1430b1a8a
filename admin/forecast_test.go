package admin

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
)

func (*gateway) Forecast(_ context.Context, policy, key, route string, limit int) (any, error) {
	return fmt.Sprintln(policy, key, route, limit), nil
}

func TestForecastQuery(t *testing.T) {
	w := httptest.NewRecorder()
	err := New(new(gateway), Options{}).forecast(w, httptest.NewRequest("GET", "/?route=r&key=k&policy=p", nil))
	if err != nil || !strings.Contains(w.Body.String(), "p k r 100") {
		t.Error(w.Body, err)
	}
}
