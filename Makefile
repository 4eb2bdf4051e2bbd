# Everything that is done to this repository by hand or by CI, in few verbs.
# `make` alone lists them.

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.NOTPARALLEL:
.PHONY: help build packages image manifest run fuzz soak generate bench clean ci ci-full
.PHONY: test test-integration test-cluster test-product test-timed test-production test-e2e test-process test-system test-released
.PHONY: test-remote test-hostile test-scale test-harness test-packages test-chart test-shop sim-short compat faults race race-build
.PHONY: test-clients test-clients-full test-database test-database-full bench-database sim test-sim
.PHONY: lint lint-windows check-generated check-breaking console test-console vuln

# Everything is built like the shipped binary. Only `race` differs: each further set of flags
# compiles all dependencies again. The binary is stripped, so the compiler need not write DWARF.
# gRPC's trace pages execute templates, which would make the linker keep every exported method.
BUILDFLAGS         := -trimpath -tags=grpcnotrace -gcflags=all=-dwarf=false -ldflags=-w
export CGO_ENABLED := 0
export GOFLAGS     := $(filter-out $(BUILDFLAGS),$(GOFLAGS)) $(BUILDFLAGS)

# Packages in which several goroutines share state. The others gain nothing
# from the race detector and cost minutes under it.
CONCURRENT := ./cluster/... ./rpc/... ./sdk/... ./statemachine/...

# How long each fuzz target runs.
FUZZTIME ?= 10m

GOVULNCHECK := v1.11.0

# How long the soak test runs.
SOAKTIME ?= 45m

# What runs of clusters leave behind, on a real disk: a tmpfs can lose no power.
FAULTS_OUT ?= runs

MODULE  := github.com/conclavehq/conclave
MODULES := . benchmarks deploy examples/gocron examples/outbox test/compat test/compat/gozero/program test/compat/importing test/clients/database tools

TOOL := go tool -modfile=tools/go.mod
BUF  := tools/buf/node_modules/.bin/buf
VITE := console/node_modules/.bin/vite
TSC  := clients/typescript/node_modules/.bin/tsc
ORMS := test/clients/database/orms/node_modules/.prisma

CONTENDERS := benchmarks/contenders/node_modules/bullmq

# A prefix for commands that need Python and its tools.
PYTHON = PATH="$$($(CURDIR)/.ci/python):$$PATH"

# A further prefix for the tests that also run in the newest version of Python.
NEWEST_PYTHON = CONCLAVE_TEST_NEWEST_PYTHON=$$($(CURDIR)/.ci/newest-python)/python3

# The tests start hundreds of Python processes, each of which would otherwise compile the client.
COMPILE_PYTHON = for bin in $$(.ci/python) $$(.ci/newest-python); do "$$bin/python3" -m compileall -q clients/python/src clients/python/tests/driver*.py; done

# Prefixes for tests that need Kubernetes, and Helm, rclone or SeaweedFS.
KUBERNETES   = CONCLAVE_TEST_KUBERNETES=$$($(CURDIR)/.ci/kubernetes)
DEPLOY_TOOLS = CONCLAVE_TEST_DEPLOY_TOOLS=$$($(CURDIR)/.ci/deploy-tools)

# The Python programs outside clients/python.
SCRIPTS := benchmarks/contenders/contender.py examples/shop/web/app.py test/clients/database/driver.py test/clients/database/orms

# Own code, without what is generated or installed.
GOFILES = $$(find . -name '*.go' -not -path './proto/gen/*' -not -path '*/node_modules/*')

help: ## List the verbs
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# What `conclave version` says.
VERSION ?= $(shell sed -n 's/^var Version = "\(.*\)"/\1/p' internal/version/version.go)
COMMIT   = $(shell git describe --always --abbrev=40 --dirty --exclude '*' 2>/dev/null)
INFO     = $(MODULE)/internal/version

# The platforms of a release, and where to put the program.
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
PROGRAM   ?= bin/

# The binary that tests start.
CONCLAVE_TEST_BINARY ?= $(CURDIR)/bin/conclave
BINARY := "$(CONCLAVE_TEST_BINARY)"

build: ## Build the static binary bin/conclave
	go build -o $(PROGRAM) \
		-ldflags='-s -w -funcalign=16 -X $(INFO).Version=$(VERSION) -X $(INFO).built=$(COMMIT)' ./cmd/conclave

packages: build ## Build release archives, .deb, .rpm and SBOMs in dist/
	VERSION=$(VERSION) PLATFORMS='$(PLATFORMS)' deploy/package/build

# The CAs that the images trust, for OIDC issuers and databases. The default is Debian's copy of Mozilla's,
# which lacks the private CAs of this machine.
CA_FILES ?= /usr/share/ca-certificates/mozilla/*.crt

# The links are called as in images of etcd, so that compose files keep their commands.
image: ## Build the container images conclave and conclave-etcd with docker
	rm -rf dist/image
	mkdir -p dist/image/bin dist/image/data/conclave dist/image/data/etcd
	awk 1 $(CA_FILES) >dist/image/ca-certificates.crt || { echo 'Set CA_FILES to a CA bundle, such as /etc/ssl/cert.pem.'; exit 1; }
	chmod 644 dist/image/ca-certificates.crt
	GOOS=linux $(MAKE) --no-print-directory build PROGRAM=dist/image/bin/
	ln -s conclave dist/image/bin/etcd
	ln -s conclave dist/image/bin/etcdctl
	docker build --file deploy/Dockerfile --tag conclave --tag conclave:$(subst +,_,$(VERSION)) dist/image
	docker build --file deploy/Dockerfile.etcd --tag conclave-etcd dist/image
	rm -r dist/image

manifest: ## Render deploy/kubernetes.yaml from the Helm chart; needs micromamba
	tools=$$(.ci/deploy-tools) && text=$$(PATH="$${tools:+$$tools:}$$PATH" deploy/render) && echo "$$text" >deploy/kubernetes.yaml

run: ## Start a single node that keeps its data in ./default.conclave
	go run ./cmd/conclave server

# Test tiers (docs/contributing/testing.md). The package lists are complements of each other, so a new
# package is in a tier without an entry here. TestEveryTestRuns in internal/lint checks that.
# TESTED is computed once, on first use.
LIST    = $(patsubst $(MODULE)/%,./%,$(shell go list -e -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...))
TESTED  = $(eval TESTED := $(LIST))$(TESTED)
PRODUCT = $(filter-out ./test/% ./internal/lint,$(TESTED))
HARNESS = $(filter ./test/faults% ./test/fuzz ./test/e2e/soak,$(TESTED))
SYSTEM  = $(filter-out $(PRODUCT) $(HARNESS) ./internal/lint ./test/released ./test/released/holds ./test/sim% ./test/e2e/process ./test/e2e/scale ./test/e2e/hostile ./test/e2e/console ./test/clients/conformance ./test/e2e/shop,$(TESTED))

# `make test` has only the core, because compiling and linking a package's tests takes longer than running them.
# go test reports packages in the order of its arguments, so the quickest come first.
FAST = $(filter-out ./internal/etcd/boltfile,$(filter ./internal/%,$(PRODUCT))) \
       ./recipes/... ./statemachine/... ./cluster ./rpc/etcd ./sdk ./sdk/servertest

# Tests of product packages that have wall-clock bounds, and those that download Debian's etcd.
TIMED  := TestOverload|TestChildEndsWithinItsGrace|TestChildHasItsTime
DEBIAN := TestSameAsEtcd|TestEtcdctl

# The system tests that build an old release, as most tests of test/released/holds do.
RELEASED := TestUpgradeAlerts|TestUpgradeAddRemoveAndReplace|TestMixedWithTheLastRelease|TestStreamThatCannotOpenFails|TestReleasedClientStreamsOnTheEtcdPort

# The tests of the clients that run for every commit.
CLIENTS := TestProduction|TestWire

# The tests with databases that do not run for every commit.
DATABASE := TestCasesWithOtherDrivers|TestWeakerMethodsLoseUpdates|TestOutboxUnderFaults|TestRelayWithOwnServers|TestGoSandboxDrainsAnOutbox|TestReleasedTables

# The same, for the fence with ORMs and MySQL.
DATABASE := $(DATABASE)|TestCasesWithMySQL|TestBusyHolder|TestORMsUnderFaults|TestORMUsage|TestRowOfAnEarlierTest

# The tests of the Helm chart and of the manifest that is rendered from it.
CHART := TestChart.*|TestNewClusterAndManifest

# CI replaces GOTEST to record timings. `make lint` runs go vet. The result cache is off where
# tests start the binary, because it does not notice that the binary has changed.
GOTEST ?= go test
TEST    = CONCLAVE_TEST_BINARY=$(BINARY) $(GOTEST) -vet=off -count=1 -timeout=15m

test: ## Run the fast tests of the core packages; needs only Go
	@echo 'Running the fast tests. `make help` lists the other tiers.'
	@$(GOTEST) -vet=off -short -p=3 $(FAST)

test-integration: test-product test-cluster test-timed ## Run the product's packages in full: clusters, random walks, CLI scripts

test-product: build
	$(TEST) -p=3 -skip='^($(TIMED)|$(DEBIAN))$$' $(filter-out ./cluster,$(PRODUCT))

# Its slow tests run one at a time, for seven minutes. `make test` has the others.
test-cluster:
	$(TEST) ./cluster

test-timed: build
	$(TEST) -p=1 -run='^($(TIMED))$$' ./rpc ./cmd/conclave/internal/runner

test-production: build ## Run the tests of the SDK, the CLI and the examples in the production profile
	CONCLAVE_TEST_PROFILE=production $(TEST) -p=2 -skip='^($(TIMED))$$' ./sdk ./sdk/servertest ./cmd/conclave ./examples/...

test-e2e: test-system test-released test-process test-scale test-hostile ## Test real processes, permissions and old releases; needs the git history

test-system: build
	$(TEST) -p=2 -skip='^($(RELEASED))$$' $(SYSTEM)

test-released: build
	$(TEST) ./test/released
	$(TEST) ./test/released/holds
	$(TEST) -p=2 -run='^($(RELEASED))$$' ./test/e2e/monitoring ./test/e2e/rights ./test/docs/runbooks

test-process: build
	$(TEST) ./test/e2e/process

# TestWatchProgressRequest needs a node that has published a write when it acknowledges it, as only a leader does.
test-remote: build ## Run the tests of the APIs and permissions through a node that does not use its replicas directly
	CONCLAVE_TEST_REMOTE=1 $(TEST) -p=2 -skip='^($(TIMED)|$(DEBIAN)|TestWatchProgressRequest)$$' \
		./rpc ./rpc/etcd ./rpc/etcdv2 ./rpc/nameserver ./rights ./sdk/servertest ./test/e2e/rights
	cd test/compat && CONCLAVE_TEST_REMOTE=1 $(TEST) -run='^TestConclave$$' ./differential -args -seeds 1-6

test-scale: build
	$(TEST) ./test/e2e/scale

test-hostile: build
	$(TEST) ./test/e2e/hostile

test-console: build $(VITE) ## Test the web console in a browser; needs Node.js and chromium
	$(TEST) ./test/e2e/console

test-clients: build $(BUF) $(TSC) ## Test the Python and TypeScript clients, and all clients' conformance; needs Node.js and micromamba
	$(COMPILE_PYTHON)
	$(PYTHON) CONCLAVE_TEST_BINARY=$(BINARY) clients/python/check
	cd clients/typescript && npm run --silent generate && CONCLAVE_TEST_BINARY=$(BINARY) npm --silent test
	$(PYTHON) $(NEWEST_PYTHON) $(TEST) -run='^($(CLIENTS))$$' ./test/clients/conformance

test-clients-full: build $(TSC) ## Test the clients on an open cluster, together under faults, and their mutants
	$(COMPILE_PYTHON)
	cd clients/typescript && npm run --silent generate
	$(PYTHON) $(NEWEST_PYTHON) $(KUBERNETES) $(TEST) -timeout=45m -skip='^($(CLIENTS))$$' ./test/clients/conformance

# These tests mostly wait for timeouts and failovers, so more run at once than there are cores.
test-database: build $(TSC) $(ORMS) ## Test the SQL fence, the outbox and tracing; needs Node.js, micromamba, and Debian's PostgreSQL, MariaDB and Python drivers
	cd clients/typescript && npm run --silent generate
	cd test/clients/database && $(PYTHON) $(TEST) -parallel=8 -skip='^($(DATABASE))$$' ./...

test-database-full: build $(TSC) $(ORMS) ## Test all other drivers, that weaker methods than the fence lose updates, and the outbox under faults
	cd clients/typescript && npm run --silent generate
	cd test/clients/database && $(PYTHON) CONCLAVE_TEST_MYSQL=$$($(CURDIR)/.ci/mysql) $(TEST) -parallel=3 -run='^($(DATABASE))$$' ./...

test-harness: build ## Test the fault harness, the fuzz runner, the soak and the benchmarks; needs root
	$(TEST) -p=2 $(HARNESS)
	cd benchmarks && $(TEST) ./...

test-packages: ## Install the packages and run the image for this platform; needs root and docker
	cd deploy && $(TEST) ./...
	$(MAKE) --no-print-directory packages PLATFORMS="linux/$$(go env GOARCH)"
	deploy/check

test-chart: build ## Run the Helm chart and docs/kubernetes.md on a real control plane; needs root, micromamba and PostgreSQL
	cd test/compat && $(KUBERNETES) $(DEPLOY_TOOLS) $(TEST) -timeout=25m -parallel=3 -run='^($(CHART))$$' ./kubernetes

test-shop: build $(TSC) ## Run examples/shop under load and failures, on the cluster of docs/production.md; needs root
	$(PYTHON) $(TEST) -timeout=10m ./test/e2e/shop

soak: build ## Run a mixed load in the production profile for SOAKTIME (45m), and check for leaks
	$(TEST) -timeout=0 -v ./test/e2e/soak -duration=$(SOAKTIME)

fuzz: ## Run each fuzz target for FUZZTIME (10m)
	go run ./test/fuzz -time $(FUZZTIME) $(ARGS)

compat: build ## Run etcd's tools and clients, and Kubernetes, against Conclave, and etcd beside it
	$(TEST) -run='^($(DEBIAN))$$' ./rpc/etcdv2
	cd test/compat && $(KUBERNETES) $(TEST) -p=2 -skip='^($(CHART))$$' ./...
	cd test/compat/importing && $(TEST) ./...

faults: build ## Inject every fault into real processes, and replay the regression seeds; needs root
	go run ./test/faults run --quiet --binary $(BINARY) --out $(FAULTS_OUT) \
		--spec "$$(ls test/faults/specs/*.yaml test/faults/specs/regress/*.yaml | paste -sd,)" \
		--at-least-operations 125000 --at-least-injections 60

sim: ## Simulate clusters under faults, with fixed seeds (docs/contributing/simulation.md)
	go run ./test/faults sim --out $(FAULTS_OUT) --duration 30s $(ARGS)

sim-short:
	go run ./test/faults sim --out $(FAULTS_OUT) --duration 30s --seed 13 --seeds 8

test-sim: ## Test the simulator, and run the directed tests of simulated clusters
	$(TEST) -timeout=40m -p=1 ./test/sim/...
	go run ./test/faults run --sim --out $(FAULTS_OUT) --spec test/faults/specs/sim/moves.yaml,test/faults/specs/sim/damage.yaml

# The tests of cluster and TestOverload have wall-clock bounds, so nothing runs beside them.
RACE = CGO_ENABLED=1 $(GOTEST) -vet=off -race -short -timeout=25m
race: ## Run the tests of the concurrent packages under the race detector
	$(RACE) ./cluster
	$(RACE) -run='^($(TIMED))$$' ./rpc
	$(RACE) -p=2 -skip='^($(TIMED))$$' $(filter-out ./cluster,$(filter $(CONCURRENT:/...=) $(CONCURRENT:...=%),$(TESTED)))

# Fills the build cache for `race`.
race-build:
	CGO_ENABLED=1 go list -race -test -export $(CONCURRENT) >/dev/null

lint: $(BUF) $(VITE) $(TSC) ## Check format, protos, go vet, staticcheck, TypeScript and the rules in internal/lint
	@unformatted=$$(gofmt -l $(GOFILES)); [ -z "$$unformatted" ] || { echo "not gofmt'ed: $$unformatted"; exit 1; }
	$(BUF) lint
	$(BUF) format --diff --exit-code
	cd console && npm run --silent generate && npm run --silent lint
	cd clients/typescript && npm run --silent lint
	cd examples/shop/worker && ../../../$(dir $(TSC))biome lint --error-on-warnings worker.ts
	cd benchmarks/contenders && ../../$(dir $(TSC))biome lint --error-on-warnings contender.js worker.js
	$(PYTHON) ruff check --no-cache --config clients/python/pyproject.toml $(SCRIPTS)
	$(PYTHON) ruff format --no-cache --config clients/python/pyproject.toml --check test/clients/database examples/shop
	$(PYTHON) MYPYPATH=clients/python/src mypy --strict --ignore-missing-imports --cache-dir=/dev/null $(SCRIPTS)
	vet=$$(go -C tools tool -n $(MODULE)/tools/vet) && for module in $(MODULES); do (cd "$$module" && GOGC=200 "$$vet" ./...); done
	GOGC=400 $(TOOL) staticcheck ./... # a third less CPU time
	staticcheck=$$($(TOOL) -n staticcheck) && for module in test/clients/database examples/gocron examples/outbox; do (cd "$$module" && GOGC=400 "$$staticcheck" ./...); done
	$(TEST) ./internal/lint

lint-windows: ## Vet the SDK and the CLI for Windows
	GOOS=windows go vet ./sdk/... ./cmd/conclave/...

check-generated: generate console ## Check that the generated code and pages are committed
	@changed=$$(git status --porcelain -- proto/gen recipes/dispatch.go internal/procedures/list.go docs/configuration.md docs/errors.md docs/commands.md docs/alerts.md docs/contributing/regressions.md console/dist); \
		[ -z "$$changed" ] || { printf 'Commit the output of `make generate console`:\n%s\n' "$$changed"; exit 1; }

check-breaking: $(BUF) ## Check that the protos are compatible with every release
	.ci/breaking

generate: $(BUF) ## Generate the Go code from proto/conclave, and the references in docs
	$(BUF) generate --template proto/buf.gen.yaml
	$(BUF) generate --template proto/buf.gen.query.yaml
	go run ./internal/generate
	go test -vet=off -count=1 ./internal/config ./sdk/servertest ./cmd/conclave ./test/e2e/monitoring ./internal/lint -run='^Test(Error|Alert)?Reference$$' -update

# CI cannot reach the databases of these tools.
vuln: ## Look for known vulnerabilities in the dependencies; run it before a release
	go run golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK) ./cmd/conclave ./sdk/... ./embed ./conclavetest
	cd clients/typescript && npm audit --omit=dev
	cd console && npm audit

console: $(VITE) ## Build console/dist, which the binary embeds, from console/src
	cd console && npm run --silent generate && npm run --silent build

bench: $(BUF) $(TSC) $(CONTENDERS) ## Measure against etcd and other peers; takes over an hour (benchmarks/README.md)
	cd clients/typescript && npm run --silent generate && npm run --silent build
	coredns=$$(.ci/conda coredns coredns) && PATH="$$coredns:$$PATH" go -C benchmarks run . $(ARGS)

bench-database: build ## Measure the SQL fence on PostgreSQL, and the outbox beside River; takes a few minutes
	CONCLAVE_TEST_BINARY=$(BINARY) go -C test/clients/database test -vet=off -run='^$$' -bench=. -benchtime=1x
	go -C benchmarks run . -conclave $(BINARY) -workloads 'river-outbox-*' $(ARGS)

clean: ## Remove what was built; data directories stay
	rm -rf bin dist tools/buf/node_modules console/node_modules clients/typescript/node_modules test/clients/database/orms/node_modules

ci: ## Run what CI runs; needs root on Debian
	.ci/run

ci-full: ## Run ci, and then everything else
	.ci/run --keep-going --full

# npm carries buf as a prebuilt binary: no install script runs.
$(BUF): tools/buf/package-lock.json
	npm ci --prefix tools/buf --ignore-scripts --no-audit --no-fund
	touch $@

$(VITE): console/package-lock.json
	npm ci --prefix console --ignore-scripts --no-audit --no-fund
	touch $@

$(TSC): clients/typescript/package-lock.json
	npm ci --prefix clients/typescript --ignore-scripts --no-audit --no-fund
	touch $@

# Generating needs no schema engine, and naming one keeps Prisma from downloading it.
$(ORMS): test/clients/database/orms/package-lock.json test/clients/database/orms/schema.prisma
	npm ci --prefix test/clients/database/orms --ignore-scripts --no-audit --no-fund
	cd test/clients/database/orms && CHECKPOINT_DISABLE=1 PRISMA_SCHEMA_ENGINE_BINARY=/bin/false node_modules/.bin/prisma generate --no-hints
	touch $@

$(CONTENDERS): benchmarks/contenders/package-lock.json
	npm ci --prefix benchmarks/contenders --ignore-scripts --no-audit --no-fund
	touch $@
