# What people do with this tree. `up`, `test` and `test-all` need Go 1.26 and make: tests that need more, such as the git history,
# are skipped, and listed at the end.
# `faults` needs everything that .ci/run installs.

GO      ?= go
BIN     := bin/agentos
VERSION ?= 1.02.0-dev
# A source archive has no repository, and may have been unpacked inside another one.
GIT     := git --git-dir=.git
SHA     := $(shell $(GIT) rev-parse --short=12 HEAD 2>/dev/null)
# The time of the commit, not of the build, so that two builds of one commit are the same bytes. The files of an archive
# have that time.
STAMP   := $(shell export TZ=UTC; $(GIT) log -1 --format=%cd --date=format-local:%Y-%m-%dT%H:%M:%SZ 2>/dev/null || \
	date -r go.mod +%Y-%m-%dT%H:%M:%SZ)
LDFLAGS := -s -w -X main.version=$(VERSION) -X main.gitSHA=$(SHA) -X main.timestamp=$(STAMP)

# One set of flags for everything but the race detector, so that no package is compiled twice. The binary and the tests are linked
# without debug information, so the compiler needn't write any.
BUILDFLAGS         := -trimpath -gcflags=all=-dwarf=false
export GOFLAGS     := $(strip $(filter-out $(BUILDFLAGS),$(GOFLAGS)) $(BUILDFLAGS))
export CGO_ENABLED := 0
# The compiler and the linker collect garbage as rarely as a node does, which saves time and changes no result.
LESS_GC := GOGC=400
# Where no test inherits the setting, they collect none until they have about as much memory as the largest package needs anyway.
NO_GC   := GOGC=off GOMEMLIMIT=1GiB

GOFUMPT     := mvdan.cc/gofumpt@v0.12.0
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
STRESS      := golang.org/x/tools/cmd/stress@v0.51.0
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.10.0

# The lifecycle test needs names of package node that must not be released. GOFLAGS can't have the tag, because
# tests/stable would inherit it.
TAGS := -tags simulation

# `go test` with a shorter report that ends with the slowest and the skipped tests. `check` runs vet.
GO_TEST_FLAGS = -vet=off $(TAGS)
GOTEST        = $(LESS_GC) $(GO) run ./tests/report $(GO_TEST_FLAGS)
# The same for tests that measure memory or, with the race detector, need much of it. CI sets MEASURE to a command that
# starts and times each test binary.
GOTEST_USUAL_GC = $(GOTEST) -exec "env -u GOGC $(MEASURE)"
# A slow suite runs only the tests that -run selects (tests/harness/stage.go). A later -run replaces this one.
ALL_TESTS = -run .
# The binary that the suites run. The checkout's path may contain spaces.
TEST_BINARY = AGENTOS_TEST_BINARY="$$PWD"/$(BIN)
# Flags of every test run: no test may hang, and none may depend on another's order. Go doesn't cache the results of
# shuffled tests, so they are shuffled only in CI and with SEED=N.
TESTFLAGS ?= -timeout 20m $(if $(CI)$(SEED),-count=1 -shuffle=$(or $(SEED),1))

# The `test` targets have a fixed seed, so that their result depends on the code alone. `faults` and `soak` draw fresh ones, and print them.
# SEED=N sets it for all. SEEDS hands the shell variable seed to tests/seed and to the rapid library.
FRESH_SEED = seed=$(or $(SEED),$$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')); echo "SEED=$$seed"
SEEDS      = AGENTOS_TEST_SEED=$$seed RAPID_SEED=$$seed

.PHONY: build build-race released-binaries release image binaries up nuke quick test test-all test-race test-clients test-slow repeat stress check govulncheck fmt release-contract bench coding-programs faults soak clean

build:
	$(NO_GC) CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o $(BIN) ./cmd/agentos

build-race:
	$(LESS_GC) CGO_ENABLED=1 $(GO) build -race -ldflags '$(LDFLAGS)' -o $(BIN)-race ./cmd/agentos

# What people install, in dist: for each processor a deb, an rpm and a tar, one container image for all, and SHA256SUMS. Built again, they are
# the same bytes.
ARCHS      ?= amd64 arm64
MAINTAINER ?= AgentOS <agentos@localhost>
PACK        = $(GO) run ./deploy/release -version '$(VERSION)' -time '$(STAMP)' -maintainer '$(MAINTAINER)' -program $(BIN) -out dist

release: binaries
	$(PACK) -formats deb,rpm,tar,image $(ARCHS:%=bin/linux-%/agentos)

image: binaries
	$(PACK) -formats image $(ARCHS:%=bin/linux-%/agentos)

binaries: build
	@for arch in $(ARCHS); do echo "building for $$arch"; \
	CGO_ENABLED=0 GOOS=linux GOARCH=$$arch $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/linux-$$arch/agentos ./cmd/agentos || exit 1; done

up: build
	$(BIN) up

nuke: build
	$(BIN) nuke --yes-really --hard

# The packages of the product. The suites in tests/ run the built binary.
MODULE  = github.com/nexixai/agentos
PRODUCT = $(filter-out ./tests/%,$(patsubst $(MODULE)/%,./%,$(shell $(GO) list $(TAGS) ./...)))
# The slow suites of test-slow, the longest first.
SLOW    = federation cluster onenode conformance onenode/faults released
# Those of test-clients, which drive a browser, client libraries, agent frameworks and trained models.
CLIENTS = $(addprefix interop/,browser clients frameworks trained)
# Those that only the part `programs` of `faults` runs, because they drive large outside programs.
PROGRAMS = $(addprefix interop/,deploy mcpconformance llamacpp tools monitoring rest) bench
SUITES  = $(filter-out $(patsubst %,./tests/%/...,$(SLOW) $(CLIENTS) $(PROGRAMS) network),$(patsubst %/,./%/...,$(sort $(dir $(wildcard tests/*/*.go)) tests/fake/)))
# What `test` runs: the packages that prove the three main uses, and the README's commands.
MAIN_USES = ./negotiation% ./peer% ./tenancy% ./storage% ./node/nodetest ./tests/readme/...
# Packages that start processes or clusters, which `quick` leaves out.
STARTERS = ./cmd/agentos ./cmd/agentos/internal/fleet ./node ./node/nodetest ./node/internal/lifecycle ./storage/replica \
	./peer/cluster ./peer/gossip
# Go's test cache can't see what a child process reads, so these packages always run.
UNCACHED = ./tests/% ./cmd/agentos

# Changes when a program is installed or removed. harness.Needs reads it, so that a cached skip doesn't outlive its reason.
TOOLS = AGENTOS_TEST_TOOLS="$$(IFS=:; stat -Lc %Y $$PATH 2>/dev/null | cksum)"

# $(call run-tests,COMMANDS) runs them with the seed and the built binary.
define run-tests
@seed=$(or $(SEED),1); export $(SEEDS) $(TEST_BINARY) $(TOOLS); $(1)
endef

# $(call test-packages,PACKAGES) tests them with one report, and uses cached results where it may. It runs one package
# more than there are processors, because some mostly wait.
GROUP_FLAGS   = $(TESTFLAGS) -p $$(($$(nproc) + 1))
test-packages = $(call run-tests,$(GOTEST) $(GROUP_FLAGS) $(filter-out $(UNCACHED),$(1)) \
	-- $(GO_TEST_FLAGS) $(GROUP_FLAGS) -count=1 $(filter $(UNCACHED),$(1)))

quick:
	$(call run-tests,$(GOTEST) $(TESTFLAGS) $(filter-out $(STARTERS),$(PRODUCT)))

test: build
	$(call test-packages,$(filter $(MAIN_USES),$(SUITES) $(PRODUCT)))
	@echo "These tests cover clusters, forwarding, negotiation, tenants, the store and the README's commands."
	@echo "Left to 'make test-all': agents, models, the HTTP API, the command line, the console and backups."

# REST=1 omits what `test` runs.
test-all: build
	$(call test-packages,$(filter-out $(if $(REST),$(MAIN_USES)),$(SUITES) $(PRODUCT)))

# The packages whose goroutines share the most state, the slowest first. The part `race-packages` of `faults` has the others.
# Those include storage/replica, api, agent/loop and node/nodetest, whose tests take minutes with the race detector.
CONCURRENT = $(addprefix ./,peer/forward model internal/limiter agent/event agent/queue peer/cluster peer/gossip peer/link \
	peer/tunnel storage storage/cache storage/jsonkv storage/leader storage/mem)
# So that `test-race` still runs their code, it adds two tests of whole nodes: a change of leader, and a forwarded run.
WHOLE_NODES = -run '^(TestCluster_Isolate|TestFederation_Forward)$$' ./node/nodetest

# The race detector needs a C compiler, and compiles everything again. It slows clusters so much that few can run at once.
race-tests = $(call run-tests,CGO_ENABLED=1 $(GOTEST_USUAL_GC) -race $(TESTFLAGS) -p 2 -parallel 2 $(1))

test-race: build
	$(call race-tests,$(or $(PACKAGES),$(CONCURRENT)))
	$(if $(PACKAGES),,$(call race-tests,$(WHOLE_NODES)))

# Builds the releases ahead of the suites, so that no cluster competes with the compiler.
released-binaries: build
	$(call run-tests,$(GOTEST) -count=1 -timeout 20m -run '^TestReleased_Binaries$$' ./tests/released)

# $(call test-suites,NAMES) runs two suites at a time, because more would starve those that watch the clock. In each, it
# runs one test more than there are processors, because tests often wait. The suites inherit LESS_GC, which is a node's
# default anyway, and saves a third of the CPU time of each command that they run.
test-suites = $(call run-tests,$(GOTEST) -exec "env $(MEASURE)" $(TESTFLAGS) -count=1 $(ALL_TESTS) -p 2 -parallel $$(($$(nproc) + 1)) \
	$(1:%=./tests/%/...))

test-clients: build
	$(call test-suites,$(CLIENTS))

test-slow: released-binaries
	$(call test-suites,$(SLOW))

# `repeat` and `stress` run the tests of the package PKG that match RUN. LONG=1 selects their long form. RACE=1 adds the
# race detector, for a suite in tests/ also to the binary.
ONE_PKG     = ./$(PKG:./%=%)
RACE_BINARY = $(and $(RACE),$(filter ./tests/%,$(ONE_PKG)),-race)
ONE_ENV     = $(if $(PKG),,$(error PKG must name a package, such as PKG=./node))$(TEST_BINARY)$(RACE_BINARY) \
	$(if $(RACE),CGO_ENABLED=1 GORACE=halt_on_error=1) $(if $(LONG),AGENTOS_FAULTS=full)
ONE_FLAGS   = $(if $(RACE),-race) -count=1 -shuffle=$$seed -timeout 45m -run '$(subst ','\'',$(or $(value RUN),.))'

repeat: build$(RACE_BINARY)
	$(call run-tests,$(ONE_ENV) $(GOTEST_USUAL_GC) $(ONE_FLAGS) -v $(ONE_PKG))

# After one ordinary run, COUNT runs, COPIES at a time, while a busy loop competes for each processor.
COUNT  ?= 50
COPIES ?= $(shell echo $$((2 * $$(nproc))))

bin/stress:
	GOBIN="$$PWD/bin" $(GO) install $(STRESS)

stress: repeat bin/stress
	$(call run-tests,load=; trap 'kill $$load' EXIT; trap 'exit 130' INT TERM; \
	for cpu in $$(seq $$(nproc)); do yes >/dev/null & load="$$load $$!"; done; \
	$(ONE_ENV) $(GO) test -vet=off $(TAGS) $(ONE_FLAGS) -v \
	-exec "'$$PWD/bin/stress' -p $(COPIES) -count $(COUNT) -timeout 46m" $(ONE_PKG))

check:
	@unformatted="$$($(GO) run $(GOFUMPT) -l .)"; if [ -n "$$unformatted" ]; then echo "not formatted (make fmt):"; echo "$$unformatted"; exit 1; fi
	$(LESS_GC) $(GO) vet $(TAGS) ./...
	$(LESS_GC) $(GO) run $(STATICCHECK) $(TAGS) ./...
	$(GO) test -count=1 ./internal/imports
	$(GO) mod tidy -diff
	$(GO) mod verify

# It downloads the Go vulnerability database, so CI doesn't run it. VULNDB=file:///PATH names a copy.
govulncheck:
	$(GO) run $(GOVULNCHECK) $(if $(VULNDB),-db $(VULNDB)) ./...

fmt:
	$(GO) run $(GOFUMPT) -l -w .

# Adds what is new to the released contracts and lists, unless that took something back that was promised.
release-contract:
	$(GO) test -count=1 ./tests/conformance -run Released -update
	$(GO) test -count=1 ./tests/stable -update

# All of it takes nearly an hour; ONLY=raft,gossip takes some measures only, ROUNDS=2 makes it shorter.
# BASE=commit compares the agent and gateway workloads with a build of that commit, and BASE=baseline with Preview 6.
# PEERS=1 compares them with Restate, DBOS, Portkey and LiteLLM, and routing with HAProxy and LiteLLM.
bench: build
	$(TEST_BINARY) $(GO) run ./tests/bench $(if $(ONLY),-only $(ONLY)) $(if $(ROUNDS),-rounds $(ROUNDS)) $(if $(BASE),-base $(BASE)) \
	$(if $(PEERS),-peers) $(if $(CRANFIELD),-cranfield $(abspath $(CRANFIELD)))

# The parts of `faults`, each with its arguments of `go test` (docs/faults.md#parts). PART=kills,store selects some.
PARTS = alone packages store mutants lifecycle fuzz operations joins linearizable kills bucket history backfill upgrades releases cluster onenode federation network suites browser clients frameworks trained coding programs openapi libreoffice kubernetes kubelet systemd race race-packages macos

# These measure delays or memory, so no other test runs beside them.
ALONE        = TestNoisyNeighbour|TestManyWaiting|TestOverload$$|TestManyPartners|TestLargeSeller_IdleCPU|TestRemembered_CPU|TestOrdering_ChangesApplyAtOnce
LIFECYCLE    = ^TestLifecycle
LINEARIZABLE = TestLinear_|TestSeededBugs$$
KILLS        = TestKill_|TestCluster_|TestSchedules_|TestWaiting_|TestWorkers_
UPGRADES     = TestRolling_|TestRounds_|TestRetention
# Only the long form builds the releases before the two latest, for tests with such a name (tests/harness/released.go).
RELEASES     = Release
GREP_TESTS   = grep -rE --include='*_test.go' --exclude-dir=node_modules
# The packages of the product whose tests are randomized or have a long form.
RANDOMIZED = $(patsubst %/,./%,$(sort $(dir $(shell $(GREP_TESTS) -l --exclude-dir=tests '"(pgregory.net/rapid|.*/tests/(seed|form))"' *))))

part.alone        = -p 1 -run '$(ALONE)' ./tests/cluster ./tests/desk ./tests/federation ./tests/onenode
part.packages     = -skip '$(LIFECYCLE)|TestLibreOffice' $(filter-out ./storage/replica,$(RANDOMIZED))
part.store        = -skip TestMutants ./storage/replica
part.mutants      = -run TestMutants ./storage/replica
part.lifecycle    = -p 1 -run '$(LIFECYCLE)|TestSeededBugs_Lifecycle' ./node/internal/lifecycle ./tests/cluster
part.operations   = -run TestOperations ./tests/cluster
part.joins        = -parallel 1 -run TestJoin_ ./tests/cluster
part.linearizable = -run '$(LINEARIZABLE)' ./tests/cluster
part.kills        = -run '$(KILLS)' ./tests/cluster
part.bucket       = -run TestFileBucket_ ./tests/cluster
part.history      = -run 'TestHistory_|TestHistoryLoad_LevelDisk' ./tests/cluster
part.backfill     = -run TestHistoryLoad_Backfill ./tests/cluster
part.upgrades     = -run '$(UPGRADES)' -skip '$(RELEASES)' ./tests/cluster
part.releases     = -run '$(RELEASES)' -skip TestHistoryLoad_Backfill $(addprefix ./tests/,cluster federation released)
part.cluster      = -skip '$(ALONE)|TestSeededBugs_Lifecycle|TestOperations|TestJoin_|TestFileBucket_|TestHistory|$(LINEARIZABLE)|$(KILLS)|$(UPGRADES)|$(RELEASES)' ./tests/cluster
part.onenode      = ./tests/onenode/faults
part.federation   = -skip '$(ALONE)|$(RELEASES)' ./tests/federation
part.network      = ./tests/network
part.suites       = -skip '$(ALONE)' $(addprefix ./tests/,conformance desk models readme)
part.browser      = ./tests/interop/browser
part.clients      = -skip TestCoding_Programs ./tests/interop/clients
part.frameworks   = ./tests/interop/frameworks
part.trained      = -parallel 1 ./tests/interop/trained
part.coding       = -run TestCoding_Programs ./tests/interop/clients
part.programs     = -skip 'TestKubernetes_(APIServer|Zones|ImportedAPI)|TestSystemd_|TestKubelet_|TestGitHub' $(PROGRAMS:%=./tests/%)
part.libreoffice  = -run TestLibreOffice ./agent/document
part.openapi      = -run TestGitHub ./tests/interop/rest
part.kubernetes   = -run TestKubernetes_ ./tests/interop/deploy
part.kubelet      = -run TestKubelet_ ./tests/interop/deploy
part.systemd      = -run TestSystemd_ ./tests/interop/deploy
part.race         = -p 1 -run 'TestCluster_|TestKill_Leader|TestDesk|TestFaults_UnderWay|TestChat' $(addprefix ./tests/,cluster desk federation models)

comma  := ,
CHOSEN  = $(or $(subst $(comma), ,$(PART)),$(PARTS))
UNKNOWN = $(filter-out $(PARTS),$(CHOSEN))

faults:
	$(if $(UNKNOWN),$(error There is no part $(UNKNOWN); there are $(PARTS)))
	@$(FRESH_SEED); failed=; \
	for part in $(CHOSEN); do began=$$(date +%s); \
	$(MAKE) --no-print-directory SEED=$$seed faults.$$part || failed="$$failed $$part"; \
	echo "$$part took $$(($$(date +%s) - began)) s"; done; \
	if [ -n "$$failed" ]; then echo "Failed with SEED=$$seed:$$failed"; exit 1; fi

faults.%: build
	@seed=$(SEED); $(SEEDS) $(TEST_BINARY) AGENTOS_FAULTS=full $(GOTEST_USUAL_GC) -count=1 -shuffle=$${seed:-on} -v -timeout 45m $(ALL_TESTS) $(part.$*)

# Codex, opencode and Claude Code. The lock file lacks their packages for some other platforms, which `npm ci` refuses.
coding-programs:
	npm install --no-save --silent --ignore-scripts --prefix tests/js/coding

faults.coding: coding-programs

faults.releases: export AGENTOS_FAULTS = full
faults.releases: released-binaries

# Short forms, on a binary with the race detector. A process that finds a race writes a file, whatever its test makes of it.
faults.race: build-race
	@seed=$(SEED); races=$$(mktemp -d); code=0; \
	$(SEEDS) AGENTOS_TEST_RACE=1 $(TEST_BINARY)-race GORACE="log_path=$$races/race atexit_sleep_ms=0" \
	$(GOTEST_USUAL_GC) -count=1 -shuffle=$${seed:-on} -v -timeout 45m $(part.race) || code=1; \
	if [ -n "$$(ls $$races)" ]; then cat $$races/*; code=1; fi; rm -rf $$races; exit $$code

faults.race-packages: build
	$(call race-tests,$(filter-out $(CONCURRENT),$(PRODUCT)))

# Each fuzz function gets FUZZTIME inputs. A duration works too, but Go sometimes reports its end as a failure. A failing
# input is saved in the package's testdata/fuzz, and then runs with the other tests.
FUZZTIME ?= 20000x

faults.fuzz:
	@found=$$($(GREP_TESTS) -o '^func Fuzz\w+' *) || exit 1; failed=; \
	for target in $$(echo "$$found" | sed -E 's,/[^/]*:func ,:,'); do \
	echo "$$target"; $(GOTEST_USUAL_GC) -run '^$$' -fuzz "^$${target#*:}\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 200x \
	"./$${target%:*}" || failed="$$failed $$target"; done; \
	if [ -n "$$failed" ]; then echo "Failed:$$failed"; exit 1; fi

faults.macos:
	$(LESS_GC) GOOS=darwin GOARCH=arm64 $(GO) build -gcflags='all=-N -l -dwarf=false' -o /dev/null ./cmd/agentos

soak: build
	@for round in $$(seq 20); do $(FRESH_SEED); \
	$(SEEDS) $(TEST_BINARY) AGENTOS_FAULTS=full $(GO) test -count=1 -timeout 90m $(ALL_TESTS) -skip '$(ALONE)' ./tests/cluster ./tests/federation ./tests/onenode/... ./storage/replica || exit 1; done

clean:
	rm -rf bin dist
