package config

import "testing"

func TestMonthlyQuotaBesideInvoicesInAnotherZone(t *testing.T) {
	const (
		want    = "renews in UTC, but invoices use Asia/Tokyo"
		site    = "routes: [{name: api, respond: {}, auth: {require: [key]}}]\nplans: [{name: gold, fee: {amount: 5, currency: EUR}}]\n"
		inTokyo = site + "usage: {timezone: Asia/Tokyo}\n"
		quota   = "policies: [{name: monthly, algorithm: quota, limit: 9, "
	)
	refusesUntil(t, inTokyo+quota+"dimensions: [customer], window: month, @}]", want, "timezone: Asia/Tokyo", "timezone: UTC")
	refusesUntil(t, inTokyo+quota+"window: month, @}, {name: share, parent: monthly, dimensions: [customer]}]", want, "timezone: UTC")

	warnsNot(t, site+quota+"dimensions: [customer], window: month}]")
	warnsNot(t, inTokyo+quota+"dimensions: [customer], window: day}]")
	warnsNot(t, inTokyo+quota+"window: month}]")
}
