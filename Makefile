# Everything that is done to this repository by hand or by CI, in few verbs.
# `make` alone lists them.

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.PHONY: help build packages image run test fuzz compat faults-ci faults race lint generate bench clean ci

# Everything is built like the shipped binary. Only `race` differs: each further set of flags
# compiles all dependencies again.
export CGO_ENABLED := 0
export GOFLAGS     := $(filter-out -trimpath,$(GOFLAGS)) -trimpath

# Packages in which several goroutines share state. The others gain nothing
# from the race detector and cost minutes under it.
CONCURRENT := ./cluster/... ./rpc/... ./sdk/... ./statemachine/...

# How long each fuzz target runs.
FUZZTIME ?= 10m

# What runs of clusters leave behind, on a real disk: a tmpfs can lose no power.
FAULTS_OUT ?= runs

TOOL := go tool -modfile=tools/go.mod
BUF  := tools/buf/node_modules/.bin/buf

# Own code, without what is generated or installed.
GOFILES = $$(find . -name '*.go' -not -path './proto/gen/*' -not -path '*/node_modules/*')

help: ## List the verbs
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# What `conclave version` says.
VERSION ?= $(shell sed -n 's/^var Version = "\(.*\)"/\1/p' internal/version/version.go)
COMMIT   = $(shell git describe --always --abbrev=40 --dirty --exclude '*' 2>/dev/null)
INFO     = github.com/conclavehq/conclave/internal/version

# The platforms of a release, and where to put the program.
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
PROGRAM   ?= bin/

# The binary that tests start.
CONCLAVE_TEST_BINARY ?= $(CURDIR)/bin/conclave
BINARY := "$(CONCLAVE_TEST_BINARY)"

build: ## Build the static binary bin/conclave
	go build -o $(PROGRAM) \
		-ldflags='-s -w -X $(INFO).Version=$(VERSION) -X $(INFO).built=$(COMMIT)' ./cmd/conclave

packages: build ## Build release archives, .deb and .rpm in dist/
	VERSION=$(VERSION) PLATFORMS='$(PLATFORMS)' deploy/package/build

# The links are called as in images of etcd, so that compose files keep their commands.
image: ## Build the container image conclave with docker
	rm -rf dist/image
	mkdir -p dist/image/bin dist/image/data/conclave dist/image/data/etcd
	GOOS=linux $(MAKE) --no-print-directory build PROGRAM=dist/image/bin/
	ln -s conclave dist/image/bin/etcd
	ln -s conclave dist/image/bin/etcdctl
	docker build --file deploy/Dockerfile --tag conclave dist/image
	rm -r dist/image

run: ## Start a single node that keeps its data in ./default.conclave
	go run ./cmd/conclave server

# test/process mostly waits for other processes, so it begins first and the other
# packages run beside it. Nothing is printed before it has ended.
test: ## Run all tests
	go test -p 2 -timeout 8m ./test/process ./...

fuzz: ## Run each fuzz target for FUZZTIME (10m)
	go run ./test/fuzz -time $(FUZZTIME) $(ARGS)

compat: ## Run etcd's tools and clients against Conclave, and etcd beside it
	go -C test/compat vet ./...
	go -C test/compat test -p 2 -timeout 15m ./...

faults-ci: build ## Inject each fault once and replay the regression seeds; needs root
	go run ./test/faults run --quiet --binary $(BINARY) --out $(FAULTS_OUT) \
		--spec "$$(find test/faults/specs/regress -name '*.yaml' | sort | paste -sd,)"

faults: build ## Run all fault specs with minimum counts; needs root
	go run ./test/faults run --quiet --binary $(BINARY) --out $(FAULTS_OUT) \
		--spec "$$(find test/faults/specs -name '*.yaml' | sort | paste -sd,)" \
		--at-least-operations 250000 --at-least-injections 100

race: ## Run the tests of the concurrent packages under the race detector
	CGO_ENABLED=1 go test -race -short -p 2 -timeout 8m $$(for p in $(CONCURRENT); do [ ! -d "$${p%/...}" ] || echo "$$p"; done)

lint: $(BUF) ## Check format, protos, go vet, staticcheck and the rules in internal/lint
	@unformatted=$$(gofmt -l $(GOFILES)); [ -z "$$unformatted" ] || { echo "not gofmt'ed: $$unformatted"; exit 1; }
	$(BUF) lint
	$(BUF) format --diff --exit-code
	go vet ./...
	GOOS=windows go vet ./sdk/... ./cmd/conclave
	GOGC=400 $(TOOL) staticcheck ./... # a third less CPU time
	go test -count=1 ./internal/lint

generate: $(BUF) ## Generate the Go code that follows from proto/conclave
	$(BUF) generate
	$(BUF) generate --template buf.gen.vt.yaml
	$(BUF) generate --template buf.gen.pipeline.yaml
	$(BUF) generate --template buf.gen.query.yaml
	go run ./internal/generate

bench: ## Measure against etcd on this machine; takes long (benchmarks/README.md)
	go -C benchmarks run . $(ARGS)

clean: ## Remove what was built; data directories stay
	rm -rf bin dist tools/buf/node_modules

ci: ## Do what CI does
	.ci/run

# npm carries buf as a prebuilt binary: no install script runs.
$(BUF): tools/buf/package-lock.json
	npm ci --prefix tools/buf --ignore-scripts --no-audit --no-fund
	touch $@
