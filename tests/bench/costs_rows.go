package main

var (
	besideNginx   = costControl{name: "nginx", peer: "nginx"}
	besideHAProxy = costControl{name: "HAProxy", peer: "haproxy"}
)

func costGroups() []costGroup {
	return []costGroup{{
		config:  "customers",
		unit:    "customers",
		sizes:   []int{10_000, 100_000},
		control: costControl{name: "1,000 customers", size: 1000},
		prepare: (*costSide).addCustomers,
		rows: []costRow{
			{key: "usage", name: "one customer's usage", work: (*costSide).readOwnUsage},
			{key: "page", name: "one page of customers", work: repeating("customers", "list", "--after", "user5")},
			{
				key:     "invoice",
				name:    "one closed invoice",
				prepare: (*costSide).closeMonth,
				work:    repeating("invoice", "--where", "customer=user7", "--html"),
			},
		},
	}, {
		config:  "keys",
		unit:    "keys",
		sizes:   []int{1000, apiKeys},
		control: besideNginx,
		prepare: (*costSide).warmUpKeys,
		rows:    []costRow{{key: "key", name: "a request with a quota that three gateways share", work: (*costSide).sendKeys}},
	}, {
		config:  "pools",
		unit:    "pools",
		sizes:   []int{100, 1000},
		control: besideHAProxy,
		prepare: (*costSide).visitPools,
		rows: []costRow{
			{key: "idle", name: "an idle second", work: (*costSide).wait},
			{key: "scrape", name: "a scrape", work: (*costSide).scrape},
		},
	}, {
		config:  "probes",
		unit:    "endpoints",
		sizes:   []int{100, 1000},
		control: besideHAProxy,
		rows:    []costRow{{key: "probes", name: "a second of health probes", work: (*costSide).wait}},
	}, {
		config:  "model",
		unit:    "kB",
		sizes:   []int{20, 200},
		control: costControl{name: "a plain route", config: "plain"},
		rows: []costRow{
			{key: "prompt", name: "a model call", work: prompting(false)},
			{key: "prompt-stream", name: "a model call that asks for a stream", work: prompting(true)},
		},
	}, {
		config:  "model",
		unit:    "bytes",
		sizes:   []int{200, 2000},
		control: besideNginx,
		rows: []costRow{
			{key: "websocket", name: "a WebSocket message", work: (*costSide).echoMessages},
			{key: "event", name: "an event of a model's stream", work: (*costSide).streamEvents},
		},
	}, {
		config:  "by-header",
		unit:    "routes",
		sizes:   []int{500, 5000},
		control: costControl{name: "routes by host", config: "by-host"},
		rows:    []costRow{{key: "header", name: "a request among routes by header", work: (*costSide).askLastTenant}},
	}, {
		config:  "limited",
		unit:    "bytes",
		sizes:   []int{200, 2000},
		isNew:   true,
		control: costControl{name: "no limit", config: "plain"},
		rows:    []costRow{{key: "limited", name: "a message of a limited WebSocket", work: (*costSide).echoMessages}},
	}, {
		config:  "refusals",
		unit:    "keys an hour for 14 days",
		sizes:   []int{1000, 10_000},
		isNew:   true,
		control: costControl{name: "one key an hour", size: 1},
		prepare: (*costSide).getRefused,
		rows: []costRow{
			{key: "refusals", name: "`weir refusals`", work: repeating("refusals"), countsCommand: true},
			{key: "refusals-key", name: "`weir refusals KEY`", work: repeating("refusals", apiKey(0)), countsCommand: true},
		},
	}, {
		config:  "fleet",
		unit:    "pools",
		sizes:   []int{100, 1000},
		isNew:   true,
		control: costControl{name: "one gateway", config: "pools"},
		prepare: (*costSide).visitPools,
		rows:    []costRow{{key: "pools", name: "`weir pools` with three gateways", work: repeating("pools"), countsCommand: true}},
	}, {
		config:  "plain",
		unit:    "routes",
		sizes:   []int{1000, 10_000},
		prepare: (*costSide).writeRoutes,
		rows:    []costRow{{key: "validate", name: "`weir validate`", work: (*costSide).validate, countsCommand: true}},
	}}
}
