# Long tests and measurements, which make test-all omits.
.PHONY: vet-macos race-full sim-scenarios compare replay-pages firings neglect mutants test-kubernetes chaos soak bench microbench vulncheck cover

vet-macos: ## Run go vet on all code and tests as they compile for macOS
	GOOS=darwin GOARCH=arm64 go vet ./...

race-full: ## Run all tests of make test-long with the race detector
	CGO_ENABLED=1 $(GOTEST) -race -timeout 90m ./...

sim-scenarios: SIM_RUNS = 25
sim-scenarios: ## Simulate on-call, the faults of one node, several sites and StatefulSets, each with SIM_RUNS (25) seeds
	$(SIM_BUILD) -o bin/sim.test
	bin/sim.test -test.skip 'TestSimulation|TestRepeats|TestMutants' -test.parallel $(CPUS) -sim.first=$(SIM_FIRST) -sim.runs=$(SIM_RUNS)

compare: ## Compare the messages of Tocsin and Alertmanager in SIM_RUNS (500) random scenarios of each kind, from seed SIM_FIRST (1)
	$(GOTEST) -timeout 90m ./dispatcher -run '^Test(Pages|Differential|NightsWithoutQuorum)$$' \
		$(foreach test,pages differential nights,-$(test).first=$(SIM_FIRST) -$(test).runs=$(SIM_RUNS))

replay-pages: SEED = 0
replay-pages: ## Play one SEED (0) of TestPages so that it repeats exactly, and print the messages
	$(SIM_BUILD) -pkg dispatcher -o bin/pages.test
	cd dispatcher && GOMAXPROCS=1 GOGC=off ../bin/pages.test -test.v -test.run '^TestPages$$/^$(SEED)$$' -pages.first=$(SEED) -pages.runs=1

firings: ## Count the flapping alerts that Tocsin and three Alertmanagers lose or delay, in virtual time
	$(GOTEST) ./dispatcher -v -run TestFiringsUnderFaults -firings.runs=16

NEGLECT_DAYS ?= 3

neglect: ## Run three nodes beside broken receivers for NEGLECT_DAYS (3) of virtual time (20 minutes)
	$(GOTEST) -timeout 90m ./cmd/internal/app -v -run TestNeglectedCluster -neglect.days=$(NEGLECT_DAYS)

MUTANTS ?= .

mutants: ## Check that the tests catch each deliberate bug whose name matches MUTANTS (.)
	$(SIM_BUILD) -o bin/sim.test
	$(TEST_ENV) bin/sim.test -test.run 'TestMutants/($(value MUTANTS))' -test.parallel $(CPUS)

test-kubernetes: ## Test the image and the Helm chart on a one-node Kubernetes (root, micromamba)
	.ci/kubernetes-deps.sh $(TOOLS)/kubernetes
	$(MAKE) --no-print-directory image IMAGE_ARCHS=$$(go env GOARCH)
	go test -tags kubernetes -vet=off -c -o bin/kubernetes.test ./cmd/internal/test/kubernetes
	PATH="$$PATH:$(abspath $(TOOLS))/kubernetes/bin" TOCSIN_IMAGE_TAG=$(VERSION) .ci/kubernetes.sh bin/tocsin-image.tar \
		env -C cmd/internal/test/kubernetes $(CURDIR)/bin/kubernetes.test -test.v -test.parallel 3 -test.timeout 25m

# Options of make chaos: the output file, a regular expression that selects scenarios, the
# systems under test, and the number of parallel runs. Those at the default timings run in
# addition. With 14, they all need a little more than one core.
CHAOS_OUT      ?= bin/chaos.md
CHAOS_RUN      ?= .
CHAOS_SYSTEM   ?= tocsin,alertmanager
CHAOS_PARALLEL ?= 14

chaos: test-deps build ## Inject faults into Tocsin and Alertmanager, and compare their notifications (root, 30 minutes)
	go mod download
	TOCSIN_BINARY=$(CURDIR)/bin/tocsin .ci/isolate.sh go test -tags system -count=1 -timeout 60m ./cmd/internal/test/chaos -run TestChaos -v -args \
		-chaos.run '$(CHAOS_RUN)' -chaos.system $(CHAOS_SYSTEM) -chaos.parallel $(CHAOS_PARALLEL) -chaos.out $(abspath $(CHAOS_OUT))

SOAK ?= 10m

soak: test-deps build ## Inject random faults into simulated and then real clusters, for SOAK (10m) each (root)
	TOCSIN_BINARY=$(CURDIR)/bin/tocsin .ci/soak.sh $(SOAK)

bench: build ## Measure three nodes under load, and compare with Alertmanager if installed (45 minutes; BENCH_ARGS=-h)
	go run ./cmd/bench -bin ./bin/tocsin $(BENCH_ARGS)

microbench: ## Benchmark alerts, config check, inhibition, overlays and the history; compare two outputs with benchstat
	go test -p 1 -run '^$$' -bench . -count 6 ./cluster/offline ./dispatcher/alert ./dispatcher/config ./dispatcher/inhibit ./dispatcher/service/history ./httpapi/v2 ./cmd/internal/app

vulncheck: $(GOVULNCHECK) ## Check the dependencies for known vulnerabilities (needs network access)
	$(GOVULNCHECK) ./cmd/tocsin

cover: ## Measure test coverage, into bin/cover.html
	@mkdir -p bin
	$(GOTEST) -coverpkg=./... -coverprofile=bin/cover.out ./...
	go tool cover -func=bin/cover.out | tail -n 1
	go tool cover -html=bin/cover.out -o bin/cover.html
