package admin

import (
	"context"

	"weir/alerts"
)

func (*gateway) Alerts() alerts.View                                            { return alerts.View{} }
func (*gateway) TestAlert(context.Context, string) ([]alerts.TestResult, error) { return nil, nil }
func (*gateway) Silence(*Write, alerts.Silence) error                           { return nil }
func (*gateway) Unsilence(*Write, string) error                                 { return nil }
