# Benchmarks and soaks. The Makefile includes this file, and `make help-bench` lists its targets.
VEGETA      ?= github.com/tsenart/vegeta/v12@v12.13.0
BENCHFLAGS  ?=
BEFORE      ?=
BENCH   = bin/bench

bench-tools bench-cores bench-redis bench-overload bench-hiccups bench-books bench-invoices bench-sizing: deps-bench
soak-fleet soak-overload: deps-bench
bench-console: deps-console

bench-tools: optimized
	cd tests/bench && $(GO) build -o ../../$(BENCH) .

# Benchmarks are built for x86 servers from about 2015 on; the reports say so. `make build` is portable.
bench bench-costs bench-sizing bench-reload bench-decisions bench-limiter bench-usage: export GOAMD64 := $(or $(GOAMD64),v3)

# These benchmarks write the published reports.

bench: bench-tools ## CPU per request for many workloads, latency and memory, compared with nginx and haproxy → docs/bench/edge.md (about 20 min, or 35 with BEFORE=commit or binary, which prints the workloads that changed)
	$(BENCH) edge -rounds 6 -duration 3s -out docs/bench/edge.md -before "$(BEFORE)" $(BENCHFLAGS)

bench-costs: deps-bench $(if $(WEIR_BIN),,optimized) ## CPU for scrapes, probes, model calls, streams and commands at two sizes, compared with the last release and peers → docs/bench/costs.md (about 7 min)
	cd tests/bench && $(GO) build -o ../../$(BENCH) .
	$(BENCH) costs -weir "$(or $(WEIR_BIN),bin/weir)" -before "$(or $(BEFORE),$(firstword $(RELEASES)))" -rounds 3 -duration 1s -out docs/bench/costs.md $(BENCHFLAGS)

bench-locks: ## time for each request under the locks that a whole gateway or fleet shares, for docs/sizing.md (about 1 min)
	$(GO) test -p 1 -run '^$$' -bench '^BenchmarkLockHeld' -benchtime 3s ./tests/sizingsim ./limiter/keyowner ./shaping/permits ./shaping ./gateway/pool/upstream

bench-reload: bench-tools ## 10,000 routes and 1,000 policies reloaded under load, from one file and from 1,000 → docs/bench/reload.md
	$(BENCH) reload -rounds 8 -duration 4s -out docs/bench/reload.md $(BENCHFLAGS)

bench-policies: bench-tools ## changes and checks with up to 10,000 stored policies → docs/bench/policies.md (about 2 min; BEFORE=commit also prints that one's table)
	$(BENCH) policies -before "$(BEFORE)" -out docs/bench/policies.md $(BENCHFLAGS)

bench-fleet: bench-tools ## what gateways with shared limits admit → docs/bench/fleet.md (about 8 min)
	WEIR_BIN="$(CURDIR)/bin/weir" $(BENCH) fleet -out docs/bench/fleet.md $(BENCHFLAGS)

bench-queues: $(if $(WEIR_BIN),,build) ## calls between services under a flood, and tenants in a shared rate's queue → docs/bench/queues.md (about 5 min)
	cd tests/bench && $(GO) build -o ../../$(BENCH) .
	WEIR_BIN="$(abspath $(or $(WEIR_BIN),bin/weir))" $(BENCH) queues -rounds 3 -out docs/bench/queues.md $(BENCHFLAGS)

bench-redis: $(if $(WEIR_BIN),,optimized) ## Redis's CPU per decision, compared with redis_rate → docs/bench/redis.md (about 3 min)
	cd tests/bench && $(GO) build -o ../../$(BENCH) .
	$(BENCH) redis -weir "$(or $(WEIR_BIN),bin/weir)" -before "$(BEFORE)" -duration 3s -out docs/bench/redis.md $(BENCHFLAGS)

bench-sizing: $(if $(WEIR_BIN),,optimized) ## CPU, memory and traffic of 3 to 100 gateways → docs/sizing.md (about 8 min; WEIR_BIN=binary skips the build)
	cd tests/bench && $(GO) build -o ../../$(BENCH) .
	$(GO) build -o bin/sizingsim ./tests/sizingsim
	$(BENCH) sizing -weir "$(or $(WEIR_BIN),bin/weir)" -rounds 5 -duration 3s -out docs/sizing.md $(BENCHFLAGS)

bench-overload: $(if $(WEIR_BIN),,optimized) ## incidents and overload, compared with haproxy; needs gunicorn → docs/bench/overload.md (about 20 min; WEIR_BIN=binary skips the build)
	cd tests/bench && WEIR_BIN="$(abspath $(or $(WEIR_BIN),bin/weir))" $(GO) test -run '^TestOverloadReport$$' -count 1 -timeout 0 \
		-overload-report $(CURDIR)/docs/bench/overload.md -overload-chart $(CURDIR)/docs/images/overload.svg

bench-hiccups: $(if $(WEIR_BIN),,optimized) ## requests that fail in pauses, restarts and bursts, compared with nginx and haproxy → docs/bench/hiccups.md (about 5 min)
	WEIR_BIN="$(abspath $(or $(WEIR_BIN),bin/weir))" $(GO) test ./tests/proxy -run '^TestLongHiccups$$' -count 1 -hiccup-report $(CURDIR)/docs/bench/hiccups.md

bench-decisions: bench-tools ## CPU per decision for Envoy, forward auth and checks → docs/bench/decisions.md (about 2 min)
	$(BENCH) decisions -rounds 7 -duration 2s -before "$(BEFORE)" -out docs/bench/decisions.md $(BENCHFLAGS)

bench-idle: bench-tools ## 10,000 idle WebSockets and event streams: memory of each → docs/bench/idle.md (about 4 min)
	$(BENCH) idle -out docs/bench/idle.md $(BENCHFLAGS)

bench-analytics: ## the anomaly detector and the forecaster on public series → docs/bench/analytics.md (about 10 s)
	$(GO) test ./internal/monitor/analytics/evaluation -run '^TestReport$$' -count 1 -report $(CURDIR)/docs/bench/analytics.md

# These are for developers. They check bounds or compare two builds, and their reports are not published.

bin/:
	mkdir -p $@

soak-sockets: ## raw sockets that pipeline, abort and idle, against both engines (SOAK=10m)
	SOAK=$(or $(SOAK),10m) $(GO) test ./tests/proxy -run '^TestLongRawSockets$$' -count 1 -timeout 0 -v

soak-fleet: ## all fleet tests at full length, with their figures; needs root (about 15 min)
	WEIR_FLEET_FULL=1 $(GO) test -p 1 ./tests/limits ./tests/overload -run '^TestFleet' -count 1 -timeout 0 -v

soak-overload: ## priorities, fairness and bandwidth at full length, with their figures (about 6 min)
	WEIR_OVERLOAD_FULL=1 $(GO) test ./tests/overload -run '^Test(LongPermits(Critical|Spread|SlowAndFast)|Priorities|FairFlood|Bandwidth(Shared)?)$$' -count 1 -timeout 0 -v

bench-instructions: deps-instructions $(if $(WEIR_BIN),,build) | bin/ ## instructions for each request, by package and function; fails if they are 2 % above the last release → bin/instructions.md (about 4 min)
	cd tests/bench && $(GO) build -o ../../$(BENCH) .
	$(BENCH) instructions -weir "$(or $(WEIR_BIN),bin/weir)" -before "$(or $(BEFORE),$(firstword $(RELEASES)))" -out bin/instructions.md $(BENCHFLAGS)

bench-cores: $(if $(WEIR_BIN),,optimized) | bin/ ## requests a second on 1, 2, 4 and more cores, compared with nginx; needs wrk and h2load → bin/cores.md (about 2 min for each number of cores)
	cd tests/bench && $(GO) build -o ../../$(BENCH) .
	$(BENCH) cores -weir "$(or $(WEIR_BIN),bin/weir)" -rounds 3 -duration 4s -out bin/cores.md $(BENCHFLAGS)

bench-control: bench-tools ## the control store: propagation, kills, partitions, lost disks → bin/control.md (about 4 min)
	$(BENCH) control -out bin/control.md $(BENCHFLAGS)

bench-customers: bench-tools ## 100,000 API keys on three gateways: startup, memory, propagation of changes → bin/customers.md (about 4 min)
	$(BENCH) customers -out bin/customers.md $(BENCHFLAGS)

bench-books: | bin/ ## a month of usage in the file and in PostgreSQL: size, queries, folding → bin/books.md (about 12 min, 4 GB of disk)
	$(GO) test ./internal/usage/books -run '^TestReport$$' -count 1 -timeout 60m -report $(CURDIR)/bin/books.md $(BENCHFLAGS)

bench-invoices: | bin/ ## invoices for 100,000 billing accounts on 40 routes: time and memory → bin/invoices.md (about 9 min)
	$(GO) test ./tests/billing -run '^TestInvoiceSize$$' -count 1 -timeout 60m -invoice-report $(CURDIR)/bin/invoices.md $(BENCHFLAGS)

bench-usage: bench-tools ## CPU per request with and without usage, events and traces → bin/usage.md (about 5 min)
	$(BENCH) usage -rounds 30 -duration 2s -before "$(BEFORE)" -out bin/usage.md $(BENCHFLAGS)

soak-usage: bench-tools ## the usage store compared with the clients' counts while servers and a gateway are killed → bin/usage-soak.md (about 6 min)
	$(BENCH) soak -out bin/usage-soak.md

bench-simulate: | bin/ ## log lines per CPU-second in weir simulate → bin/simulate.md (about 20 s)
	$(GO) test -pgo=$(PROFILE) ./internal/monitor/simulate -run '^TestSpeedReport$$' -count 1 -report $(CURDIR)/bin/simulate.md

bench-console: $(CONSOLE)/node_modules optimized ## the console's size, first paint and cost to the gateway → bin/console.md (about 3 min)
	cd $(CONSOLE) && node test/budget.js >"$(CURDIR)/bin/console.md"

bench-load: bench-tools bin/vegeta ## weir load compared with wrk and vegeta on one core → bin/load.md (about 30 s)
	$(BENCH) load -rounds 3 -duration 3s -out bin/load.md $(BENCHFLAGS)

bin/vegeta:
	GOBIN="$(CURDIR)/bin" $(GO) install $(VEGETA)

bench-limiter: | bin/ ## one decision compared with golang.org/x/time/rate and throttled → bin/limiter.md
	cd tests/bench/limiters && $(GO) build -o ../../../bin/limiters .
	bin/limiters -out bin/limiter.md

bench-permits: bench-tools ## CPU per request with shared permits, compared with local ones → bin/permits.md (about 3 min)
	$(BENCH) permits -rounds 30 -duration 4s -before "$(BEFORE)" -out bin/permits.md $(BENCHFLAGS)

overload-table: | bin/ ## permits shared by 1 to 30 gateways compared with a single concurrency limit, in simulation → bin/overload-sim.md
	$(GO) test ./shaping/permits -run '^TestReport$$' -count 1 -timeout 30m -report $(CURDIR)/bin/overload-sim.md

oracle-table: ## adaptive concurrency compared with the server's true size as a fixed limit, in simulation → docs/bench/oracle.md
	$(GO) test ./shaping -run '^TestOracleSimulation$$' -count 1 -timeout 30m -oracle-report $(CURDIR)/docs/bench/oracle.md

bench-predict: | bin/ ## adaptive rate and concurrency limits with and without a forecast → bin/predict.md (about 4 min)
	GO=$(GO) scripts/bench-predict.sh

fleet-table: | bin/ ## limits shared by 3, 10 and 30 gateways, in simulation → bin/fleet-sim.md
	$(GO) test ./tests/fleetsim -run '^TestFleetTable$$' -count 1 -timeout 20m -fleet-table $(CURDIR)/bin/fleet-sim.md

pgo: bench-tools ## refresh deploy/packaging/cpu.pgo from the load of the benchmark, and build with it
	$(BENCH) pgo -rounds 2 -duration 10s -out $(PROFILE) $(BENCHFLAGS)
	$(MAKE) optimized
