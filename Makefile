# `make` lists the everyday targets. See docs/install.md and docs/testing.md.
GO          ?= go
STATICCHECK ?= honnef.co/go/tools/cmd/staticcheck@v0.8.2
PREFIX      ?= /usr/local
GOLANGCI    ?= github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0
FUZZTIME    ?= 30s
FUZZCOVER   ?= all
VERSION     ?= $(shell deploy/packaging/version.sh)
COMMIT      ?= $(shell git rev-parse HEAD 2>/dev/null)
ALSO        ?=
CHECKOUT    ?= .
LOADFLAGS   ?= -duration 5s -rate 150
LINT_TARGETS ?= $(foreach system,darwin windows freebsd,$(system)/amd64 $(system)/arm64)

# The released commits, the last one first.
RELEASES = 98dd4d7 2f15606 2298b16 c18e349 f0d251f d5005b3 1fe6e86 c28d375 b332318

# The CPU profile for optimized builds. As default.pgo, it would make `go run .` and the tests each compile every package.
PROFILE = deploy/packaging/cpu.pgo
STAMP   = -ldflags "-X main.version=$(VERSION) -X weir/internal/cli.buildCommit=$(COMMIT)"
DEPS    = ./scripts/deps.sh
CONSOLE = internal/admin/console
# $(call suites,NAMES) installs what those suites need, and runs them.
suites  = @$(DEPS) $(1) && $(GO) run ./tests/run $(1)
# tests/peers only pins programs, and has no code.
MODULES = $(filter-out tests/peers/,$(dir $(wildcard go.mod tests/*/go.mod tests/*/*/go.mod))) $(CONTROLLER)
# Empty leaves the controller out of the linters, which then don't compile the Kubernetes libraries.
CONTROLLER ?= controller/
SOURCES = $(wildcard *.go) $(filter-out bin/ data/ dist/,$(wildcard */))
# Where to install. Not every shell expands the tilde in PREFIX=~/.local.
TARGET  = $(DESTDIR)$(patsubst ~/%,$(HOME)/%,$(PREFIX))

# Debian keeps nginx and haproxy off an ordinary user's PATH, and $(DEPS) unpacks servers into the last directory.
TEST_SERVERS = /opt/weir-tests/bin
export PATH := $(PATH):/usr/sbin:/sbin:$(TEST_SERVERS)

.DEFAULT_GOAL := help
BENCHMARKS = tests/bench/bench.mk
.PHONY: $(shell sed -nE 's/^([a-z0-9-]+):.*/\1/p' Makefile $(BENCHMARKS))

# $(call list,MARK,FILE) prints the targets whose description follows that mark. Everyday targets have two hash signs.
list = @sed -nE 's/^([a-z0-9-]+):.* $(1) (.*)/\1|\2/p' $(2) | awk -F'|' '{printf "  %-20s %s\n", $$1, $$2}'
HASH := \#

help:
	$(call list,$(HASH){2},Makefile)

start-rate-limiter: current ## start three gateways and a demo upstream on this machine
	@./scripts/local.sh start

deploy-policies: current ## deploy examples/policies to those gateways
	@./scripts/local.sh deploy

load-test: current ## load them for 5 s, and compare the result with their policies (LOADFLAGS="-duration 20s -rate 500")
	@./scripts/load-test.sh $(LOADFLAGS)

# The tests' Prometheus lacks the files for its web pages.
monitoring: PATH := $(subst :$(TEST_SERVERS),,$(PATH))
monitoring: $(if $(filter-out 0,$(JAEGER)),$(or $(JAEGER_BIN),bin/jaeger)) ## start Prometheus, Alertmanager and an installed Grafana beside them (JAEGER=1 adds Jaeger)
	@./scripts/monitoring.sh start "$(abspath $<)"

stop-rate-limiter: ## stop those gateways
	@./scripts/local.sh stop

stop-monitoring: ## stop the monitoring servers and delete their data
	@./scripts/monitoring.sh stop

demos: current ### all demonstrations, then a table of their results (about 2 min)
	@bin/weir demo all

# This keeps the flags of the last build, so after `make install` it compiles nothing unless the source has changed.
current:
	$(GO) build $(if $(shell $(GO) version -m bin/weir 2>/dev/null | grep -e -pgo=),-pgo=$(PROFILE)) $(STAMP) -o bin/weir .

# Only linker flags belong here. With -trimpath or CGO_ENABLED=0, `go run .` could not reuse what this compiles.
build: ## build bin/weir
	$(GO) build $(STAMP) -o bin/weir .

optimized: ### build bin/weir with profile-guided optimization, which compiles every package again
	$(GO) build -pgo=$(PROFILE) $(STAMP) -o bin/weir .

run: ### the gateway with the example configuration
	$(GO) run . run -c config.example.yaml

# sudo often has no go on its PATH; then this installs what `make optimized` left.
install: $(if $(shell command -v $(GO)),optimized,bin/weir) ## install the binary, man page and completions under PREFIX (/usr/local)
	@deploy/packaging/install.sh "$(TARGET)" bin/weir
	@echo "installed $(TARGET)/bin/weir"

bin/weir:
	$(error $(GO) is not on the PATH: run `make optimized` first, without sudo)

uninstall: ### remove what install put there
	deploy/packaging/install.sh "$(TARGET)" --remove

package: ## a .deb, and archives for Linux, macOS and Windows, in dist/ (SYSTEMS=linux for fewer; GOARCH=arm64 for another Linux)
	deploy/packaging/package.sh "$(VERSION)"

quick: ## short unit tests and a few black-box tests; needs only Go
	@$(GO) run ./tests/run quick

test: ## unit and black-box tests; installs the programs they need (ALSO="race long" adds suites)
	$(call suites,unit blackbox $(ALSO))

unit: ### unit and property tests
	$(call suites,unit)

race: ### the short ones of the packages in which requests or gateways share state, under the race detector
	$(call suites,race)

test-fleet: ### one short run of each fleet mechanism, and upgrades from the last release
	$(call suites,fleet)

blackbox: ### the real binary against real peers
	$(call suites,blackbox)

test-engines: ### the connection tests with engine: fasthttp, and the quick black-box tests without the code for Linux
	$(call suites,engines)

test-long: ### long simulations and measurements: fleets, overload, accuracy, bandwidth
	$(call suites,long)
	TEST_LONG=1 $(GO) -C tests/grpc test -run '^TestLongCalls$$' -count 1

robustness: ### real gateways under load and random operations, about 20 s a seed (SEEDS=30, the first is SEED=1; RUN=Protection picks tests)
	@$(DEPS) fleet
	SEEDS=$(or $(SEEDS),3) SEED=$(SEED) $(GO) test ./tests/robustness -run '$(RUN)' -count 1 -timeout 0 -v

rehearsal: ### a seeded day of a real site beside nginx, about 3 min a seed (SEEDS=20, the first is SEED=1)
	@$(DEPS) rehearsal
	REHEARSALS=$(or $(SEEDS),1) SEED=$(SEED) $(GO) test ./tests/robustness -run '^TestRehearsal$$' -parallel 1 -count 1 -timeout 0 -v

test-install: ### install the last commit from a clone, the tarball and the .deb; run it under systemd, and as an image
	$(call suites,install)

test-arm64: ### build for linux/arm64, and run a smoke test under qemu-user
	$(call suites,arm64)

test-kubernetes: ### the Helm chart and discovery in a real cluster on this machine; needs root, and names the programs that it lacks
	$(call suites,kubernetes)

test-controller: ### the unit tests of the Kubernetes controller, which is a module of its own
	$(call suites,controller)

test-gateway-api: ### the Gateway API's conformance suite → bin/gateway-api-report.yaml, and the controller's fleets, in the same cluster
	$(call suites,gateway-api)

test-jaeger: $(if $(JAEGER_BIN),,bin/jaeger) ### find a slow request in Jaeger; building that takes minutes (JAEGER_BIN=path uses yours)
	JAEGER_BIN="$(abspath $(or $(JAEGER_BIN),bin/jaeger))" $(GO) test ./tests/monitoring -run '^TestJaeger$$' -count 1 -v

bin/jaeger: tests/servers/testdata/jaeger/go.mod
	CGO_ENABLED=0 $(GO) -C $(<D) build -trimpath -ldflags='-s -w' -o "$(CURDIR)/$@" github.com/jaegertracing/jaeger/cmd/jaeger

test-console: deps-console $(CONSOLE)/node_modules $(if $(WEIR_BIN),,build) ### the console in Chromium; part of test-long
	cd $(CONSOLE) && node --test --test-reporter=spec --test-concurrency=2 test/browser.js test/changes.js test/jobs.js test/billing.js test/edits.js test/actions.js test/figures.js

test-all: lint bench-instructions ## lint, the count of instructions, and all suites with one summary; run it before a release
	$(call suites,unit blackbox race-all engines long rehearsal install arm64 kubernetes controller gateway-api)

fuzz: ### every fuzz target for FUZZTIME (30s) each; FUZZCOVER=weir builds faster, without coverage of dependencies
	FUZZCOVER=$(FUZZCOVER) ./scripts/fuzz.sh $(FUZZTIME)

structure: ### files that a request enters, rings of files, lines of code (CHECKOUT=another directory)
	@$(GO) run ./tests/structure "$(CHECKOUT)"

$(CONSOLE)/node_modules: $(CONSOLE)/package-lock.json
	@command -v npm >/dev/null || { echo "checking the console needs Node.js and npm: run make deps" >&2; exit 1; }
	cd $(CONSOLE) && npm ci

tests/testdata/%/node_modules: tests/testdata/%/package-lock.json
	cd $(<D) && npm ci --ignore-scripts --no-audit --no-fund

lint-console: deps-lint $(CONSOLE)/node_modules ### the console's linter and types
	cd $(CONSOLE) && npm run -s lint

lint-site: deps-lint $(CONSOLE)/node_modules ### the linters and types for the scripts of the manual's site
	cd $(CONSOLE) && npx biome check --error-on-warnings --config-path . "$(CURDIR)/scripts/site" && npx tsc --project "$(CURDIR)/scripts/site"
	pyflakes3 scripts/site
	mypy --strict --follow-imports silent --cache-dir bin/mypy-cache scripts/site/hooks.py

lint-all: ### gofmt, go vet and staticcheck on all code
	@unformatted=$$(gofmt -l $(SOURCES)); if [ -n "$$unformatted" ]; then echo "gofmt these: $$unformatted"; exit 1; fi
	@for module in $(MODULES); do echo "lint $$module"; (cd $$module && $(GO) vet ./... && $(GO) run $(STATICCHECK) ./...) || exit 1; done

lint-new: deps-lint ### golangci-lint and shellcheck on the code that is new since the last release (its first build takes minutes; GOLANGCI_BIN=path uses yours)
	@GO=$(GO) GOLANGCI_BIN="$(GOLANGCI_BIN)" scripts/lint-new.sh $(GOLANGCI) $(firstword $(RELEASES)) $(MODULES)

lint-systems: ### check that weir compiles for macOS, Windows and FreeBSD
	$(GO) run ./tests/systems $(LINT_TARGETS)

lint: lint-console lint-site lint-all lint-new lint-systems ## all linters, in all modules, tests included

docs: ## build the manual as a site with search → bin/site; needs Material for MkDocs (apt-get install mkdocs-material)
	@command -v mkdocs >/dev/null || { echo "MkDocs is missing: run apt-get install mkdocs-material" >&2; exit 1; }
	rm -rf bin/site-source && mkdir -p bin/site-source/assets
	cp -r $(CONSOLE)/web/fonts $(CONSOLE)/web/icon.svg scripts/site/site.css bin/site-source/assets
	tar -c --exclude '*.go' --exclude '*.pgo' *.md LICENSE Dockerfile config.example.yaml docs deploy examples \
		tests/robustness/README.md internal/monitor/analytics/evaluation/testdata/SOURCE.md | tar -xC bin/site-source
	sed -i -E 's/\[([^]]*)\]\([^):]*\.(go|txt|yml)\)/\1/g' bin/site-source/CONTRIBUTING.md # The site has no source code.
	PYTHONDONTWRITEBYTECODE=1 mkdocs build --strict
	if command -v node >/dev/null; then node scripts/site/check.mjs; fi
	@echo "To read and search it, run: python3 -m http.server -b 127.0.0.1 -d bin/site 8090"

reference: ### write the manual's references from the code: configuration, metrics, commands, API, the Policy CRD and the charts' version
	$(GO) test ./internal/config ./internal/telemetry ./internal/cli ./internal/app ./internal/base/release -run '^TestReference$$' -update
	$(if $(CONTROLLER),$(GO) -C controller test ./internal/policyapi -run '^TestReference$$' -update)

fmt: ### gofmt every file
	gofmt -w $(SOURCES)

deps: ### install what all tests, linters and benchmarks need (Debian or Ubuntu)
	@$(DEPS) all

deps-lint deps-bench deps-console deps-instructions:
	@$(DEPS) $(@:deps-%=%)

clean: ## remove what was built
	rm -rf bin dist
	$(GO) clean

help-all: ## list further targets too: single suites, linters and generators
	$(call list,$(HASH){2}$(HASH)?,Makefile)

help-bench: ## list the benchmarks and soaks
	$(call list,$(HASH){2},$(BENCHMARKS))

include $(BENCHMARKS)
