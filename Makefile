# What people do with this tree. `up`, `test` and `test-all` need Go 1.27 or later, and make: tests that need more, such as the git history,
# are skipped, and listed at the end.
# `faults` needs everything that .ci/run installs.

GO      ?= go
BIN     := bin/agentos
# The binary, the packages and the image's tag carry the release's version, which cmd/agentos/version.go has.
VERSION ?= $(shell sed -n 's/^[[:space:]]*version *= "\(.*\)"$$/\1/p' cmd/agentos/version.go)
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
STRESS      := golang.org/x/tools/cmd/stress@v0.54.0
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.11.0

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
TESTFLAGS ?= -timeout 30m $(if $(CI)$(SEED),-count=1 -shuffle=$(or $(SEED),1))
# The timeout of one package's long form. It allows for the largest suite on a slow machine.
LONG_MINUTES = 90

# The `test` targets have a fixed seed, so that their result depends on the code alone. `faults` and `soak` draw fresh ones, and print them.
# SEED=N sets it for all. SEEDS hands the shell variable seed to tests/seed and to the rapid library.
FRESH_SEED = seed=$(or $(SEED),$$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')); echo "SEED=$$seed"
SEEDS      = AGENTOS_TEST_SEED=$$seed RAPID_SEED=$$seed

.PHONY: build build-race released-binaries release image binaries up nuke quick test test-all race-packages test-race test-clients test-slow repeat stress check lint govulncheck fmt generate models release-contract bench coding-programs faults soak clean

build:
	$(NO_GC) CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o $(BIN) ./cmd/agentos

build-race:
	$(LESS_GC) CGO_ENABLED=1 $(GO) build -race -ldflags '$(LDFLAGS)' -o $(BIN)-race ./cmd/agentos

# What people install, in dist: for each processor a deb, an rpm, a tar and a CycloneDX bill of materials, one container image
# for all, and SHA256SUMS. Built again, they are the same bytes.
ARCHS      ?= amd64 arm64
MAINTAINER ?= AgentOS <agentos@localhost>
PACK        = $(GO) run ./deploy/release -version '$(VERSION)' -time '$(STAMP)' -maintainer '$(MAINTAINER)' -program $(BIN) -out dist

release: binaries
	$(PACK) -formats deb,rpm,tar,image,bom $(ARCHS:%=bin/linux-%/agentos)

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
# The folders of tests/ that have tests (tests/README.md).
HAS_TESTS    = '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}'
TEST_FOLDERS = $(patsubst $(MODULE)/%,./%,$(shell $(GO) list $(TAGS) -f $(HAS_TESTS) ./tests/...))

# $(call folders-with,PATTERN,ROOTS) lists the packages that have a test file with the pattern.
GREP_TESTS   = grep -rE --include='*_test.go' --exclude-dir=node_modules
folders-with = $(sort $(patsubst %/,./%,$(dir $(shell $(GREP_TESTS) -l '$(1)' $(2)))))

# A suite names the target that runs it in its harness.Suite. One that names none belongs to test-all.
suites-of = $(call folders-with,Target: +"$(1),tests)
SUITES    = $(filter-out $(call suites-of,make ),$(TEST_FOLDERS))
CLIENTS   = $(call suites-of,make test-clients)
# The longest comes first, so that the others run beside it.
SLOW      = ./tests/federation $(filter-out ./tests/federation,$(call suites-of,make test-slow))

# What `test` runs: the packages that prove the three main uses, and the README's commands.
MAIN_USES = ./negotiation% ./peer% ./tenancy% ./storage% ./node/nodetest ./tests/readme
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

# These packages mostly wait, so they start first and the others run beside them. TestReadme reads the time that `test`
# sets, and therefore runs although the cached results of the others are used.
WAITING = ./node/nodetest ./storage/replica ./tests/readme
MAIN    = $(filter $(MAIN_USES),$(SUITES) $(PRODUCT))

test: build
	$(call run-tests,AGENTOS_TEST_TIME="$$(date)" $(GOTEST) $(GROUP_FLAGS) $(WAITING) $(filter-out $(WAITING),$(MAIN)))
	@echo "These tests cover clusters, forwarding, negotiation, tenants, the store and the README's commands."
	@echo "Left to 'make test-all': agents, models, the HTTP API, the command line, the console and backups."

# These packages take the longest, so they start first and the others run beside them.
LONGEST = $(filter ./node/internal/lifecycle ./cmd/agentos,$(PRODUCT))

# REST=1 omits what `test` runs.
test-all: build
	$(call test-packages,$(LONGEST) $(filter-out $(LONGEST) $(if $(REST),$(MAIN_USES)),$(SUITES) $(PRODUCT)))

# The packages whose goroutines share the most state, the slowest first. The part `race` of `faults` has the others.
# Those include storage/replica, api, agent/loop and node/nodetest, whose tests take minutes with the race detector.
CONCURRENT = $(addprefix ./,peer/forward model model/limiter agent/event agent/queue peer/cluster peer/gossip peer/link \
	peer/tunnel storage storage/cache storage/jsonkv storage/leader storage/mem)
# So that `test-race` still runs their code, it adds two tests of whole nodes: a change of leader, and a forwarded run.
WHOLE_NODES = -run '^(TestCluster_Isolate|TestFederation_Forward)$$' ./node/nodetest

# The race detector needs a C compiler, and compiles everything again. It slows clusters so much that few can run at once.
race-tests = $(call run-tests,CGO_ENABLED=1 $(GOTEST_USUAL_GC) -race $(TESTFLAGS) -p 2 -parallel 2 $(1))

# Fills the build cache for `test-race`, and runs nothing.
race-packages:
	@$(LESS_GC) CGO_ENABLED=1 $(GO) list $(TAGS) -race -export -test -deps $(CONCURRENT) ./node/nodetest >/dev/null

test-race: build
	$(call race-tests,$(or $(PACKAGES),$(CONCURRENT)))
	$(if $(PACKAGES),,$(call race-tests,$(WHOLE_NODES)))

# Builds the previous release, or in the long form all, ahead of the suites, so that no cluster competes with the compiler.
# RELEASES is a pattern that selects some of them.
released-binaries: build
	$(call run-tests,$(GOTEST) -count=1 -timeout $(LONG_MINUTES)m -run '^TestReleased_Binaries$$/$(or $(RELEASES),.)' ./tests/released)

# $(call test-suites,PACKAGES) runs two suites at a time, because more would starve those that watch the clock. In each, it
# runs one test more than there are processors, because tests often wait. The suites inherit LESS_GC, which is a node's
# default anyway, and saves a third of the CPU time of each command that they run.
test-suites = $(call run-tests,$(GOTEST) -exec "env $(MEASURE)" $(TESTFLAGS) -count=1 $(ALL_TESTS) -p 2 -parallel $$(($$(nproc) + 1)) $(1))

test-clients: build
	$(call test-suites,$(CLIENTS))

# CLIENTS_TOO=1 adds the suites of `test-clients`, so that no processor is idle while the browser's suite ends.
test-slow: released-binaries
	$(call test-suites,$(if $(CLIENTS_TOO),$(CLIENTS)) $(SLOW))

# `repeat` and `stress` run the tests of the package PKG that match RUN. LONG=1 selects their long form. RACE=1 adds the
# race detector, for a suite in tests/ also to the binary.
ONE_PKG     = ./$(PKG:./%=%)
RACE_BINARY = $(and $(RACE),$(filter ./tests/%,$(ONE_PKG)),-race)
ONE_ENV     = $(if $(PKG),,$(error PKG must name a package, such as PKG=./node))$(TEST_BINARY)$(RACE_BINARY) \
	$(if $(RACE),CGO_ENABLED=1 GORACE=halt_on_error=1) $(if $(LONG),AGENTOS_FAULTS=full)
ONE_FLAGS   = $(if $(RACE),-race) -count=1 -shuffle=$$seed -timeout $(LONG_MINUTES)m -run '$(subst ','\'',$(or $(value RUN),.))'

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
	-exec "'$$PWD/bin/stress' -p $(COPIES) -count $(COUNT) -timeout $$(($(LONG_MINUTES) + 1))m" $(ONE_PKG))

check: lint
	$(GO) test -count=1 ./internal/imports

lint:
	@unformatted="$$($(GO) run $(GOFUMPT) -l .)"; if [ -n "$$unformatted" ]; then echo "not formatted (make fmt):"; echo "$$unformatted"; exit 1; fi
	$(LESS_GC) $(GO) vet $(TAGS) ./...
	$(LESS_GC) $(GO) run $(STATICCHECK) $(TAGS) ./...
	$(GO) mod tidy -diff
	$(GO) mod verify

# It downloads the Go vulnerability database, so CI doesn't run it. VULNDB=file:///PATH names a copy.
govulncheck:
	$(GO) run $(GOVULNCHECK) $(if $(VULNDB),-db $(VULNDB)) ./...

fmt:
	$(GO) run $(GOFUMPT) -l -w .

# Writes the generated documents: commands, settings, fields, quoted examples and traceability.
generate:
	$(GO) test -count=1 ./cmd/agentos ./node -run documented -update
	$(GO) test -count=1 ./docs -update
	$(GO) test -count=1 ./tests/conformance -run 'Traceability|OperationTable' -update

# Renews the list of models and prices from the public lists that model/known/reduce/requirements.txt pins.
LISTS = bin/lists
DAY  ?= $(shell date -u +%F)
models:
	python3 -m venv --clear $(LISTS)
	$(LISTS)/bin/pip install --quiet --no-deps --no-compile -r model/known/reduce/requirements.txt
	$(LISTS)/bin/pip install --quiet -c model/known/reduce/requirements.txt --no-warn-conflicts genai-prices
	$(LISTS)/bin/python model/known/reduce/export.py $(DAY) $(LISTS) model/known/testdata/agreed.json model/known/disputed.json
	$(GO) run ./model/known/reduce -litellm $(LISTS)/litellm.json -genai $(LISTS)/genai.json -date $(DAY)
	$(GO) test ./model/known ./model/backend

# Adds what is new to the released contracts and lists, unless that took something back that was promised.
release-contract:
	$(GO) test -count=1 ./tests/conformance -run Released -update
	$(GO) test -count=1 ./tests/stable -update

# All of it takes nearly an hour; ONLY=raft,gossip takes some measures only, ROUNDS=2 makes it shorter.
# ONLY=overload, ONLY=sellers, ONLY=neighbours and ONLY=aged are not among them; SIZE=N sets the runs that the node of aged stores.
# BASE=commit compares the agent and gateway workloads with a build of that commit, and BASE=baseline with Preview 6.
# PEERS=1 compares them with Restate, DBOS, Portkey and LiteLLM, and routing with HAProxy and LiteLLM.
bench: build
	$(TEST_BINARY) $(GO) run ./tests/bench $(if $(ONLY),-only $(ONLY)) $(if $(ROUNDS),-rounds $(ROUNDS)) $(if $(BASE),-base $(BASE)) \
	$(if $(SIZE),-size $(SIZE)) $(if $(PEERS),-peers) $(if $(CRANFIELD),-cranfield $(abspath $(CRANFIELD)))

# The packages of the product whose tests are randomized or have a long form. The two largest are parts of their own.
RANDOMIZED = $(filter-out ./tests/%,$(call folders-with,"(pgregory.net/rapid|.*/tests/(seed|form))",*))
LARGEST    = ./node/internal/lifecycle ./storage/replica

# A part of `faults` is the long form of one folder, or has a rule of its own below (tests/README.md#long-tests).
OWN_RULES = packages mutants fuzz race macos
PARTS     = $(filter-out $(OWN_RULES),$(TEST_FOLDERS:./tests/%=%)) $(LARGEST:./%=%) $(OWN_RULES)

# What plain `faults` runs, in at most 45 minutes. The parts `lifecycle` and `kills` select tests that other parts have too.
CORE = lifecycle storage/replica kills cluster/upgrade

# PART=cluster/history,fuzz selects other parts, and PART=all every one. FROM=federation omits those before one.
empty   :=
space   := $(empty) $(empty)
comma   := ,
CHOSEN   = $(or $(patsubst all,$(PARTS),$(subst $(comma), ,$(PART))),$(CORE))
UNKNOWN  = $(filter-out $(PARTS) $(CORE) $(RANDOMIZED:./%=%),$(CHOSEN))
CONTINUE = $(strip make faults $(if $(PART),PART=$(PART)) $(if $(SEED),SEED=$(SEED)) MINUTES=$(MINUTES))

# With MINUTES=40, no further part starts after that time.
faults:
	$(if $(UNKNOWN),$(error There is no part $(UNKNOWN); there are all lifecycle kills $(PARTS)))
	$(if $(filter-out $(CHOSEN),$(FROM)),$(error FROM must be one of $(CHOSEN)))
	@case "$(MINUTES)" in *[!0-9]*) echo "MINUTES must be a whole number."; exit 2;; esac
	@$(FRESH_SEED); start=$$(date +%s); failed=; late=; \
	set -- $(CHOSEN); \
	while [ "$$1" != "$(or $(FROM),$$1)" ]; do shift; done; \
	for part; do \
		if [ -n "$$late" ]; then echo "To continue: $(CONTINUE) FROM=$$part"; break; fi; \
		began=$$(date +%s); \
		$(MAKE) --no-print-directory SEED=$$seed faults/$$part || failed="$$failed $$part"; \
		ended=$$(date +%s); \
		echo "$$part took $$((ended - began)) s"; \
		if [ -n "$(MINUTES)" ] && [ $$(((ended - start) / 60)) -ge "$(MINUTES)" ]; then late=1; fi; \
	done; \
	if [ -n "$$failed" ]; then echo "Failed with SEED=$$seed:$$failed"; exit 1; fi

# $(call long-form,ARGUMENTS) runs the long form of tests.
PART_FLAGS = -count=1 -shuffle=$${seed:-on} -v -timeout $(LONG_MINUTES)m
long-form  = seed=$(SEED); $(SEEDS) $(TEST_BINARY) AGENTOS_FAULTS=full $(GOTEST_USUAL_GC) $(PART_FLAGS) $(ALL_TESTS) $(1)

# A part is one package, so a test without t.Parallel has the machine to itself. A slow suite that runs releases gets all
# of them built first.
PART_FOLDER   = $(or $(filter ./tests/$*,$(TEST_FOLDERS)),./$*)
USES_RELEASES = $(filter $(SLOW),$(call folders-with,harness\.ReleasedBinary,tests))

faults/%: build
	@$(if $(filter $(PART_FOLDER),$(USES_RELEASES)),AGENTOS_FAULTS=full $(MAKE) --no-print-directory released-binaries)
	@$(call long-form,$(PART_FOLDER))

faults/cluster/upgrade: export RELEASES = (latest|floor)

faults/lifecycle:
	@$(call long-form,-run '^TestLifecycle(_Lagging)?$$' ./node/internal/lifecycle)

# Killed and frozen nodes, and linearizability under partitions.
faults/kills: build
	@$(call long-form,-p 1 -run '^Test(Kill|Linear)_' ./tests/cluster ./tests/onenode/faults)

# Codex, opencode and Claude Code. The lock file lacks their packages for some other platforms, which `npm ci` refuses.
coding-programs:
	npm install --no-save --silent --ignore-scripts --prefix tests/js/coding

faults/interop/coding: coding-programs

faults/packages: build
	@$(call long-form,$(filter-out $(LARGEST),$(RANDOMIZED)))

# The tests that call form.RequireMutants. They stay in the packages whose checks they use.
MUTANT_CALL    = form\.RequireMutants\(t\)
MUTANT_FOLDERS = $(call folders-with,$(MUTANT_CALL),*)
MUTANT_TESTS   = $(shell cat $(MUTANT_FOLDERS:%=%/*_test.go) | \
	awk '/^func / { match($$2, /[A-Za-z0-9_]+/); name = substr($$2, 1, RLENGTH) } /$(MUTANT_CALL)/ { print name }')

faults/mutants: build
	@export AGENTOS_TEST_MUTANTS=1; $(call long-form,-p 1 -run '^($(subst $(space),|,$(MUTANT_TESTS)))$$' $(MUTANT_FOLDERS))

# First some short forms of the suites, on a binary with the race detector. A process that finds a race writes a file,
# whatever its test makes of it. Then the packages that `test-race` omits.
RACE_SUITES = -run 'TestCluster_|TestKill_Leader|TestDesk|TestFaults_UnderWay|TestChat' $(addprefix ./tests/,cluster desk federation models)

faults/race: build-race
	@seed=$(SEED); races=$$(mktemp -d); code=0; \
	$(SEEDS) AGENTOS_TEST_RACE=1 $(TEST_BINARY)-race GORACE="log_path=$$races/race atexit_sleep_ms=0" \
	$(GOTEST_USUAL_GC) $(PART_FLAGS) -p 1 $(RACE_SUITES) || code=1; \
	if [ -n "$$(ls $$races)" ]; then cat $$races/*; code=1; fi; rm -rf $$races; \
	$(MAKE) --no-print-directory test-race PACKAGES='$(filter-out $(CONCURRENT),$(PRODUCT))' || code=1; exit $$code

# Each fuzz function gets FUZZTIME inputs. A duration works too, but Go sometimes reports its end as a failure. A failing
# input is saved in the package's testdata/fuzz, and then runs with the other tests.
FUZZTIME ?= 20000x

faults/fuzz:
	@found=$$($(GREP_TESTS) -o '^func Fuzz\w+' *) || exit 1; failed=; \
	for target in $$(echo "$$found" | sed -E 's,/[^/]*:func ,:,'); do \
	echo "$$target"; $(GOTEST_USUAL_GC) -run '^$$' -fuzz "^$${target#*:}\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 200x \
	"./$${target%:*}" || failed="$$failed $$target"; done; \
	if [ -n "$$failed" ]; then echo "Failed:$$failed"; exit 1; fi

faults/macos:
	$(LESS_GC) GOOS=darwin GOARCH=arm64 $(GO) build -gcflags='all=-N -l -dwarf=false' -o /dev/null ./cmd/agentos

# Twenty rounds of the parts that inject faults into nodes and clusters, each with a fresh seed.
SOAKED = $(filter onenode% cluster% federation storage/replica,$(PARTS))

soak:
	@for round in $$(seq 20); do $(MAKE) --no-print-directory faults PART=$(subst $(space),$(comma),$(SOAKED)) || exit 1; done

clean:
	rm -rf bin dist
