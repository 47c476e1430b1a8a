package demo

import (
	"net/http"
	"slices"
	"time"

	"weir/internal/admin/api"
	"weir/internal/config"
)

func customers(s *stage) {
	gateways, _ := s.startFleet(`
pools: [{name: api, endpoints: [{address: "%s"}]}]
routes: [{name: api, pool: api, auth: {require: [key]}}]
policies: [{name: monthly, dimensions: [customer], algorithm: quota, limit: 100, window: month}]
plans:
  - {name: free}
  - {name: gold, limits: {monthly: {limit: 300}}, fee: {amount: 49, currency: EUR}}`, s.serve(0).address)
	s.plot(100, nil)
	first := gateways[0].client()
	second := gateways[1].client()
	third := gateways[2].client()
	acme := api.CustomerPath{Name: "acme"}
	change := func(c api.CustomerChange) {
		_, err := api.ChangeCustomer.Call(s.ctx, second, api.CustomerUpdate{CustomerPath: acme, Body: c})
		s.must(err)
	}

	s.say("weir customers create acme --plan free; weir api-keys create --customer acme\n" +
		"acme sends 100 requests per second to all three gateways. Its plan allows 100 a month.")
	signUp := api.NewCustomer{Name: acme.Name, CustomerChange: api.CustomerChange{Plan: new("free")}}
	_, err := api.CreateCustomer.Call(s.ctx, first, api.CustomerCreation{Body: signUp})
	s.must(err)
	key, err := api.CreateAPIKey.Call(s.ctx, first, api.APIKeyCreation{Body: api.NewAPIKey{Customer: acme.Name}})
	s.must(err)
	calls := load{URLs: urls("", gateways...), Rate: 100, Header: http.Header{"X-Api-Key": {key.Key}}}
	s.awaitVerdict(key.Key, "pass")
	admitted := s.send(3, calls).Admitted
	s.check(admitted == 100, "%d requests were admitted (expected exactly 100)", admitted)

	s.say("weir customers set acme --plan gold\nGold allows 300 a month, and earlier usage still counts.")
	change(api.CustomerChange{Plan: new("gold")})
	s.awaitVerdict(key.Key, "pass")
	admitted = s.send(4, calls).Admitted
	s.check(admitted == 200, "%d more were admitted (expected exactly 200)", admitted)

	s.say("weir customers set acme --limit monthly=350 --until 7d")
	change(api.CustomerChange{Limits: map[string]*api.LimitChange{"monthly": {Limit: new(config.Units(350)), Until: "7d"}}})
	s.awaitVerdict(key.Key, "pass")
	admitted = s.send(2, calls).Admitted
	s.check(admitted == 50, "%d more were admitted (expected exactly 50)", admitted)
	details, err := api.GetCustomer.Call(s.ctx, third, acme)
	s.must(err)
	s.check(len(details.Bill.Invoices) == 1, "acme has %d invoice for the month, across both plans (expected 1)", len(details.Bill.Invoices))

	s.say("weir block customer=acme --for 1h; weir unblock customer=acme; weir api-keys revoke %s", key.ID)
	block, err := api.CreateBlock.Call(s.ctx, third, api.NewBlock{Body: api.BlockRequest{Dimension: "customer", Value: acme.Name, For: "1h"}})
	s.must(err)
	s.awaitVerdict(key.Key, "blocked")
	_, err = api.DeleteBlock.Call(s.ctx, first, api.IDPath{ID: block.ID})
	s.must(err)
	_, err = api.RevokeAPIKey.Call(s.ctx, second, api.APIKeyRevocation{APIKeyPath: api.APIKeyPath{ID: key.ID}})
	s.must(err)
	s.awaitVerdict(key.Key, "unauthenticated")
}

// awaitVerdict checks that every gateway comes to a verdict on requests with an API key. It asks them, so it spends nothing.
func (s *stage) awaitVerdict(key, verdict string) {
	question := api.ExplainCall{Body: api.ExplainRequest{Method: "GET", URL: "/", Headers: map[string]api.Values{"X-Api-Key": {key}}}}
	differs := func(g *gateway) bool {
		e, err := api.Explain.Call(s.ctx, g.client(), question)
		s.must(err)
		return e.Verdict != verdict
	}
	began := time.Now()
	agreed := s.await(patience, func() bool { return !slices.ContainsFunc(s.gateways, differs) })
	s.check(agreed, "all gateways report %q for the API key after %d ms", verdict, time.Since(began).Milliseconds())
}
