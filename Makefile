# Everything that is done to this repository by hand or by CI, in few verbs.
# `make` alone lists the common ones.

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.NOTPARALLEL:
.PHONY: help test ci ci-full build run demo lint generate docs packages image bench
.PHONY: manifest console vuln profile bench-database sim faults mutants fuzz soak clean
.PHONY: check test-product test-system test-libraries test-variants test-harness test-packages sim-short race

# Everything is built like the shipped binary. Only `race` differs: each further set of flags
# compiles all dependencies again. The binary is stripped, so the compiler need not write DWARF.
# gRPC's trace pages execute templates, which would make the linker keep every exported method.
BUILDFLAGS         := -trimpath -tags=grpcnotrace -gcflags=all=-dwarf=false -ldflags=-w
export CGO_ENABLED := 0
export GOFLAGS     := $(strip $(subst $(BUILDFLAGS),,$(GOFLAGS)) $(BUILDFLAGS))

# How long each fuzz target runs.
FUZZTIME ?= 10m

GOVULNCHECK := v1.11.0

# How long the soak test runs.
SOAKTIME ?= 45m

# What runs of clusters leave behind, on a real disk: a tmpfs can lose no power.
FAULTS_OUT ?= runs

MODULE  := github.com/conclavehq/conclave
MODULES := . benchmarks deploy examples/gocron examples/outbox test/compat test/compat/gozero/program test/compat/importing test/clients/database tools

# This is `go test`, but runs a test again if a late machine has made it fail.
GOTEST := $(CURDIR)/bin/gotest

TOOL := go tool -modfile=tools/go.mod
BUF  := tools/buf/node_modules/.bin/buf
VITE := rpc/console/node_modules/.bin/vite
TSC  := clients/typescript/node_modules/.bin/tsc
SITE := tools/site/node_modules/.bin/vitepress
ORMS := test/clients/database/orms/node_modules/.prisma

OLDEST_ORMS := test/clients/database/oldest/node_modules/.prisma

# Maven ends before the optimizing compiler and the parallel collector repay their CPU time.
MAVEN := MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC" mvn --batch-mode --quiet --file clients/java/pom.xml
JAR   := clients/java/conclave-client/target/conclave-client.jar

CONTENDERS := benchmarks/contenders/node_modules/bullmq

JAVA_CONTENDER := benchmarks/contenders/java/target/classes/Contender.class

# A prefix for commands that need Python and its tools.
PYTHON = PATH="$$($(CURDIR)/.ci/python):$$PATH"

# A further prefix for the tests that also run in the newest version of Python.
NEWEST_PYTHON = CONCLAVE_TEST_NEWEST_PYTHON=$$($(CURDIR)/.ci/newest-python)/python3

# A prefix for the tests that also run on virtual threads.
NEWEST_JAVA = CONCLAVE_TEST_NEWEST_JAVA=$$($(CURDIR)/.ci/newest-java)/java

# The tests start hundreds of Python processes, each of which would otherwise compile the client.
COMPILE_PYTHON = for bin in $$(.ci/python) $$(.ci/newest-python); do "$$bin/python3" -m compileall -q clients/python/src clients/python/tests/driver*.py; done

# Prefixes for tests that need MySQL, Kubernetes, and Helm, rclone or SeaweedFS.
MYSQL        = CONCLAVE_TEST_MYSQL=$$($(CURDIR)/.ci/mysql)
KUBERNETES   = CONCLAVE_TEST_KUBERNETES=$$($(CURDIR)/.ci/kubernetes)
DEPLOY_TOOLS = CONCLAVE_TEST_DEPLOY_TOOLS=$$($(CURDIR)/.ci/deploy-tools)

DJANGO_TASKS = CONCLAVE_TEST_DJANGO_TASKS=$$($(CURDIR)/.ci/django-tasks)

# A prefix for the tests with the oldest and the newest supported drivers and ORMs.
LIBRARIES = CONCLAVE_TEST_OLDEST_LIBRARIES=$$($(CURDIR)/.ci/database-libraries oldest) CONCLAVE_TEST_NEWEST_LIBRARIES=$$($(CURDIR)/.ci/database-libraries newest)

# The Python programs outside clients/python.
SCRIPTS := benchmarks/contenders/contender.py benchmarks/contenders/recipes.py benchmarks/contenders/django_site examples/shop/web/app.py test/clients/database/driver.py test/clients/database/orms

# Own code, without what is generated or installed.
GOFILES = $$(find . -name '*.go' -not -path './proto/gen/*' -not -path '*/node_modules/*')

help:
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-9s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@echo 'To repeat one step of CI, or to run one suite, see docs/contributing/testing.md.'

# It has only the core, because compiling and linking a package's tests takes longer than running them.
test: $(GOTEST) ## After every change: run the fast tests of the core packages; needs only Go
	@echo 'Running the fast tests. `make ci` runs those that a merge needs.'
	@$(GOTEST) -vet=off -short -p=3 $(CORE)

ci: ## Before a merge: run the linters and the regular tests; needs root on Debian
	.ci/run

ci-full: ## Before a release: run every test
	.ci/run --keep-going --full

# What `conclave version` says.
VERSION ?= $(shell sed -n 's/^var Version = "\(.*\)"/\1/p' internal/version/version.go)
COMMIT   = $(shell git describe --always --abbrev=40 --dirty --exclude '*' 2>/dev/null)
INFO     = $(MODULE)/internal/version

# The platforms of a release, and where to put the program.
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
PROGRAM   ?= bin/

# Releases are optimized with this CPU profile. That compiles all dependencies again, so `make build` has none.
PROFILE := cmd/conclave/cpu.pgo
PGO     ?= off

# The binary that tests start.
CONCLAVE_TEST_BINARY ?= $(CURDIR)/bin/conclave
BINARY := "$(CONCLAVE_TEST_BINARY)"

build: ## Build the static binary bin/conclave
	go build -pgo=$(PGO) -o $(PROGRAM) \
		-ldflags='-s -w -funcalign=16 -X $(INFO).Version=$(VERSION) -X $(INFO).built=$(COMMIT)' ./cmd/conclave

# Releases contain Go's runtime and its TLS, so they need its latest fixes. The go command downloads this version.
RELEASE_TOOLCHAIN := go1.27.3

packages image: export GOTOOLCHAIN := $(RELEASE_TOOLCHAIN)
packages image: export PGO := $(PROFILE)
packages: build $(TSC) ## Build the archives, .deb, .rpm, clients, Helm chart and SBOMs in dist/
	$(MAVEN) package -Prelease -DskipTests
	tools=$$(.ci/deploy-tools) && PATH="$${tools:+$$tools:}$$PATH" VERSION=$(VERSION) PLATFORMS='$(PLATFORMS)' deploy/package/build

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

# Render deploy/kubernetes.yaml from the Helm chart; needs micromamba.
manifest:
	tools=$$(.ci/deploy-tools) && text=$$(PATH="$${tools:+$$tools:}$$PATH" deploy/render) && echo "$$text" >deploy/kubernetes.yaml

run: ## Start a single node that keeps its data in ./default.conclave
	go run ./cmd/conclave server

demo: ## Start a node with workers and a few problems, and print the console's address
	go run ./examples/demo

# The steps of .ci/run (docs/contributing/testing.md).

# go test reports packages in the order of its arguments, so the quickest come first.
CORE := ./internal/... ./recipes/... ./statemachine/... ./cluster ./rpc/etcd ./sdk ./sdk/servertest

# Several goroutines share state in these packages.
CONCURRENT := ./cluster/... ./rpc/... ./sdk/... ./statemachine/...
PRODUCT    := ./cluster/... ./cmd/... ./conclavetest/... ./embed/... ./examples/... ./internal/... ./node/... \
              ./recipes/... ./rpc/... ./sdk/... ./statemachine/...

# Go's result cache does not notice that a program has changed, so it is off for the tests that start one.
IMPORTS  = go list -e -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' $(PRODUCT)
PROGRAMS := -E 'test/rig/(launch|profile|manual)|test/sim/simtest|/internal/dev/(lint|gotest) |/cmd/conclave '

# TIER=regular limits a step to what `make ci` runs: it skips the tests that call testtier.Full.
TIER :=
$(if $(filter-out regular,$(TIER)),$(error TIER must be regular or empty))
REGULAR = $(TIER)

# `make lint` runs go vet.
CACHED_TEST = CONCLAVE_TEST_TIER=$(TIER) $(GOTEST) -vet=off -timeout=30m
TEST        = CONCLAVE_TEST_BINARY=$(BINARY) $(CACHED_TEST) -count=1

$(GOTEST): $(wildcard internal/dev/gotest/*.go internal/dev/leaks/*.go internal/dev/testtier/*.go)
	go build -o $@ ./internal/dev/gotest

# The tests beside the product's code.
test-product: build $(GOTEST)
	$(CACHED_TEST) -p=3 $$($(IMPORTS) | grep -v $(PROGRAMS) | cut -d' ' -f1)
	$(TEST) -p=3 $$($(IMPORTS) | grep $(PROGRAMS) | cut -d' ' -f1) ./test/faults/planted

# The name of these targets is the path of their tests.
SUITES := $(patsubst %/,%,$(wildcard test/e2e/*/)) test/docs test/released
.PHONY: $(SUITES) test/clients/conformance test/clients/database test/compat test/compat/kubernetes test/sim

$(SUITES) test-system test/clients/conformance test/clients/database test/compat test/compat/kubernetes: $(GOTEST)
test-variants test-harness test-packages test/sim race mutants lint check: $(GOTEST)

$(SUITES): build
	$(NEEDS) $(TEST) -p=1 ./$@/...

test/e2e/console: $(VITE)
test/e2e/site: docs
test/e2e/shop: $(TSC)
test/e2e/shop: NEEDS = $(PYTHON)

# The suites that CI runs for every commit, two at a time.
test-system: build
	$(TEST) -p=2 ./test/e2e/discovery ./test/e2e/monitoring ./test/e2e/rights ./test/docs/... ./test/released ./test/rig/...

# The unit tests of the Python, TypeScript and Java clients. They mostly wait, so they run at once.
test-libraries: build $(BUF) $(TSC)
	$(COMPILE_PYTHON)
	cd clients/typescript && npm run --silent generate
	$(PYTHON) CONCLAVE_TEST_BINARY=$(BINARY) .ci/together clients/python/check 'cd clients/typescript && npm --silent test' \
		'$(MAVEN) test $(if $(REGULAR),-DexcludedGroups=stress)'

# The regular tier needs no Kubernetes.
test/clients/conformance: build $(BUF) $(TSC) $(JAR)
	$(COMPILE_PYTHON)
	cd clients/typescript && npm run --silent generate
	$(PYTHON) $(NEWEST_PYTHON) $(if $(REGULAR),,$(KUBERNETES) $(NEWEST_JAVA) CONCLAVE_TEST_UWSGI=$$(.ci/uwsgi)/uwsgi) $(TEST) -timeout=60m ./$@/...

# Run the mutants of the clients and the server whose names match RUN, such as RUN=python/renew.
mutants: build $(BUF) $(TSC) $(JAR)
	@matched=$$(go test -vet=off -v -run='^TestMutantsApply$$/$(RUN)' ./test/clients/conformance && \
		go test -vet=off -v -run='^TestPlants$$/$(firstword $(subst /, ,$(RUN)))' ./test/faults/planted) || { echo "$$matched"; exit 1; }; \
	grep -qE '^=== RUN +(TestMutantsApply/[^/]+|TestPlants)/' <<<"$$matched" || { echo 'RUN=$(RUN) matches no mutant' >&2; exit 1; }
	cd clients/typescript && npm run --silent generate
	$(PYTHON) $(TEST) -timeout=90m -run='^TestMutants$$/$(RUN)' ./test/clients/conformance -args -mutants
	$(TEST) -timeout=90m -run='^TestPlantsAreAlive$$/$(firstword $(subst /, ,$(RUN)))' ./test/faults/planted -args -alive

# These tests mostly wait for timeouts and failovers, so more run at once than there are cores.
test/clients/database: build $(BUF) $(TSC) $(JAR) $(ORMS) $(if $(REGULAR),,$(OLDEST_ORMS))
	$(if $(REGULAR),,$(MAVEN) install -Pboot4 -DskipTests)
	cd clients/typescript && npm run --silent generate
	cd $@ && $(PYTHON) $(DJANGO_TASKS) $(if $(REGULAR),,$(MYSQL) $(LIBRARIES) $(NEWEST_JAVA)) $(TEST) $(if $(REGULAR),-parallel=8,-parallel=6 -timeout=60m) ./...

# Run etcd's tools and clients, Kubernetes and the Helm chart; needs root.
test/compat: build test/compat/kubernetes
	cd $@ && $(TEST) -p=2 ./clientv3 ./converting ./differential ./etcdctl ./gateway ./gozero ./programs ./transcript ./tutorials
	cd $@/importing && $(TEST) ./...

test/compat/kubernetes: build
	cd test/compat && $(KUBERNETES) $(DEPLOY_TOOLS) $(TEST) -timeout=40m -parallel=2 ./kubernetes

# Repeat tests in the production profile, and then through a node that does not use its replicas directly.
test-variants: build
	CONCLAVE_TEST_PROFILE=production $(TEST) -p=2 ./sdk ./sdk/servertest ./cmd/conclave ./examples/discovery ./examples/filelock
	CONCLAVE_TEST_REMOTE=1 $(TEST) -p=2 -skip='^TestOverload$$' ./rpc ./rpc/etcd ./rpc/etcdv2 ./rpc/dns ./rpc/auth ./sdk/servertest
	CONCLAVE_TEST_REMOTE=1 $(TEST) ./test/e2e/rights/...
	cd test/compat && CONCLAVE_TEST_REMOTE=1 $(TEST) -run='^TestConclave$$' ./differential -args -seeds 1-6

# Test the fault harness, the fuzz runner, the soak and the benchmarks; needs root.
test-harness: build
	$(TEST) -p=2 $$(go list ./test/faults/... | grep -vx $(MODULE)/test/faults/planted) ./test/fuzz ./test/e2e/soak
	cd benchmarks && $(TEST) ./...

# Vet the clients for Windows, install the packages and run the image for this platform; needs root and docker.
test-packages:
	GOOS=windows go vet ./sdk/... ./cmd/conclave/...
	cd deploy && $(TEST) ./...
	$(MAKE) --no-print-directory packages PLATFORMS="linux/$$(go env GOARCH)"
	deploy/check

# Run a mixed load in the production profile for SOAKTIME (45m), and check for leaks.
soak: build
	CONCLAVE_TEST_BINARY=$(BINARY) go test -count=1 -timeout=0 -v ./test/e2e/soak -duration=$(SOAKTIME)

# Run each fuzz target for FUZZTIME (10m).
fuzz:
	go run ./test/fuzz -time $(FUZZTIME) $(ARGS)

# Inject every fault into real processes; needs root.
faults: build
	go run ./test/faults run --quiet --binary $(BINARY) --out $(FAULTS_OUT) \
		--spec "$$(ls test/faults/specs/*.yaml test/faults/specs/regress/*.yaml | paste -sd,)" \
		--at-least-operations 125000 --at-least-injections 60

# Simulate clusters under faults, with fixed seeds.
sim:
	go run ./test/faults sim --out $(FAULTS_OUT) $(ARGS)

sim-short:
	go run ./test/faults sim --out $(FAULTS_OUT) --seed 1 --seeds 4 --twice-every 3

# Test the simulator, and run the directed tests of simulated clusters.
test/sim:
	$(TEST) -timeout=40m -p=1 ./test/sim/...
	go run ./test/faults run --sim --out $(FAULTS_OUT) --spec test/faults/specs/sim/moves.yaml,test/faults/specs/sim/damage.yaml

# Run the tests of the concurrent packages under the race detector, and so in real time and on real disks.
# It leaves out the Full tests, the planner and the replay of old logs: they are slow under it, and other tests
# run the same goroutines.
race: RACE = CGO_ENABLED=1 CONCLAVE_TEST_TIER=regular $(GOTEST) -vet=off -race -short -timeout=25m
race:
	$(RACE) -p=1 ./cluster ./rpc
	$(RACE) -p=2 -skip='^TestOldEntriesReplayAsReleased$$' \
		$$(go list $(CONCURRENT) | grep -vxF -e $(MODULE)/cluster -e $(MODULE)/rpc -e $(MODULE)/cluster/internal/placement/planner)

# The regular tier leaves internal/dev/lint to test-product.
lint: $(BUF) $(VITE) $(TSC) $(SITE) ## Run the formatters and analyzers, and check the rules in internal/dev/lint
	@unformatted=$$(gofmt -l $(GOFILES)); [ -z "$$unformatted" ] || { echo "not gofmt'ed: $$unformatted"; exit 1; }
	$(BUF) lint
	$(BUF) format --diff --exit-code
	cd rpc/console && npm run --silent generate && npm run --silent lint
	cd tools/site && ../../$(dir $(VITE))biome ci --error-on-warnings . && ../../$(dir $(VITE))tsc
	cd clients/typescript && npm run --silent lint
	cd examples/shop/worker && ../../../$(dir $(TSC))biome lint --error-on-warnings worker.ts
	cd benchmarks/contenders && ../../$(dir $(TSC))biome lint --error-on-warnings contender.js recipes.js worker.js
	$(PYTHON) ruff check --no-cache --config clients/python/pyproject.toml $(SCRIPTS) test/clients/database/tasks
	$(PYTHON) ruff format --no-cache --config clients/python/pyproject.toml --check test/clients/database examples/shop
	$(PYTHON) MYPYPATH=clients/python/src mypy --strict --ignore-missing-imports --cache-dir=/dev/null $(SCRIPTS)
	vet=$$(go -C tools tool -n $(MODULE)/tools/vet) && for module in $(MODULES); do (cd "$$module" && GOGC=200 "$$vet" ./...); done
	GOGC=400 $(TOOL) staticcheck ./... # a third less CPU time
	staticcheck=$$($(TOOL) -n staticcheck) && for module in test/clients/database examples/gocron examples/outbox; do (cd "$$module" && GOGC=400 "$$staticcheck" ./...); done
	$(MAVEN) -Plint spotless:check compile
	$(if $(REGULAR),,$(TEST) ./internal/dev/lint)

# Check that the generated code and pages are committed, and that the protos are compatible with the releases.
check: generate console
	@changed=$$(git status --porcelain -- proto/gen recipes/dispatch.go internal/api/procedures/list.go docs/configuration.md docs/errors.md docs/commands.md rpc/console/dist 'clients/java/*/Wire.java' 'clients/java/*/Reason.java'); \
		[ -z "$$changed" ] || { printf 'Commit the output of `make generate console`:\n%s\n' "$$changed"; exit 1; }
	.ci/breaking

generate: $(BUF) ## Generate the Go and Java code from proto/conclave, and the references in docs
	$(BUF) generate --template proto/buf.gen.yaml
	$(BUF) generate --template proto/buf.gen.query.yaml
	go run ./internal/dev/generate
	go run ./internal/dev/generate/java
	go test -vet=off -count=1 ./internal/config ./sdk/servertest ./cmd/conclave -run='^Test(Error)?Reference$$' -update

# CI cannot reach the databases of these tools.
# Look for known vulnerabilities in the dependencies; run it before a release.
vuln:
	go run golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK) ./cmd/conclave ./sdk/... ./embed ./conclavetest
	cd clients/typescript && npm audit --omit=dev
	cd rpc/console && npm audit

# Build rpc/console/dist, which the binary embeds, from rpc/console/src.
console: $(VITE)
	cd rpc/console && npm run --silent generate && npm run --silent build

docs: $(SITE) ## Build the manual as a site in tools/site/dist; needs Node.js
	cd tools/site && npm run --silent build
	@echo 'To view the site, run: npm run preview --prefix tools/site'

bench: $(BUF) $(TSC) $(CONTENDERS) $(JAVA_CONTENDER) ## Measure against etcd and other peers; takes over an hour
	cd clients/typescript && npm run --silent generate && npm run --silent build
	coredns=$$(.ci/conda coredns coredns) && PATH="$$coredns:$$PATH" go -C benchmarks run . $(ARGS)

# Refresh the profile of release builds, from the main uses; takes a few minutes. A profile names
# its binary, so that is copied out of the checkout.
PROFILED := put-64,get-256,lock-256,mutex-32,etcd-client-put-256,watch-delay,heartbeats,holding,kubernetes,jetstream-0ms-enqueue,jetstream-0ms-backlog-256
profile: build
	dir=$$(mktemp -d) && trap 'rm -r "$$dir"' EXIT && cp $(BINARY) "$$dir" && \
		go -C benchmarks run . -conclave "$$dir/conclave" -systems conclave -pairs 1 -duration 6s -workloads $(PROFILED) -profiles "$$dir" && \
		go tool pprof -proto -output=$(PROFILE) "$$dir"/*.prof

# Measure the SQL fence on PostgreSQL, and the outbox beside River; takes a few minutes.
bench-database: build
	CONCLAVE_TEST_BINARY=$(BINARY) go -C test/clients/database test -vet=off -run='^$$' -bench=. -benchtime=1x
	go -C benchmarks run . -conclave $(BINARY) -workloads 'river-outbox-*' $(ARGS)

# Remove what was built; data directories stay.
clean:
	rm -rf bin dist tools/buf/node_modules rpc/console/node_modules clients/typescript/node_modules test/clients/database/*/node_modules clients/java/target clients/java/*/target
	rm -rf tools/site/dist tools/site/node_modules tools/site/.vitepress/.temp

# npm carries buf as a prebuilt binary: no install script runs.
$(BUF): tools/buf/package-lock.json
	npm ci --prefix tools/buf --ignore-scripts --no-audit --no-fund
	touch $@

$(VITE): rpc/console/package-lock.json
	npm ci --prefix rpc/console --ignore-scripts --no-audit --no-fund
	touch $@

$(SITE): tools/site/package-lock.json
	npm ci --prefix tools/site --ignore-scripts --no-audit --no-fund
	touch $@

$(TSC): clients/typescript/package-lock.json
	npm ci --prefix clients/typescript --ignore-scripts --no-audit --no-fund
	touch $@

# This also compiles the drivers, and checks the Javadoc.
$(JAR): $(shell find clients/java -name target -prune -o -type f -print)
	$(MAVEN) package -Prelease -DskipTests

# Generating needs no schema engine, and naming one keeps Prisma from downloading it.
$(ORMS) $(OLDEST_ORMS): %/node_modules/.prisma: %/package-lock.json test/clients/database/orms/schema.prisma
	npm ci --prefix $* --ignore-scripts --no-audit --no-fund
	cp test/clients/database/orms/schema.prisma $*/node_modules
	cd $* && CHECKPOINT_DISABLE=1 PRISMA_SCHEMA_ENGINE_BINARY=/bin/false node_modules/.bin/prisma generate --no-hints --schema node_modules/schema.prisma
	touch $@

$(CONTENDERS): benchmarks/contenders/package-lock.json
	npm ci --prefix benchmarks/contenders --ignore-scripts --no-audit --no-fund
	touch $@

$(JAVA_CONTENDER): $(wildcard benchmarks/contenders/java/*.java) benchmarks/contenders/java/pom.xml $(JAR)
	rm -rf benchmarks/contenders/java/target
	mvn --batch-mode --quiet --file $(<D) dependency:copy-dependencies
	javac -cp '$(JAR):$(<D)/target/dependency/*' -proc:none -d $(@D) $(filter %.java,$^)
