# The Go that go.mod names. Any Go that can fetch a toolchain gets it, also where GOTOOLCHAIN=local is set.
export GOTOOLCHAIN := go$(shell sed -n 's/^go \([0-9.]*\).*/\1/p' go.mod)
# A running cluster (host:port) to use in place of an embedded or downloaded one.
export KAFKA
# Targets run tests in their long form, and with other seeds if SEED is given (internal/testing/tier).
export KOLKTEST_LONG = 1
ifdef SEED
export KOLKTEST_SEED := $(SEED)
endif

FAULTS ?= 20
SEED ?= 1
HISTORIES ?= 5000
NODES ?= 1
VERSIONS ?= 3.4.1,3.9.1,4.2.2,4.4.0
LEADERLESS ?= 4.2.2,4.3.1,4.4.0
ROUNDS ?= 10
FUZZTIME ?= 10s
PAUSES ?= streams:1:3000000,kolk:1:3000000,kolk:0:3000000,kolk:1:300000,kolk:1:9000000
CHECKS ?= vulncheck lint test race campaign
OUT ?= bin/contender

# This makes the compiler faster. Unlike a compiler flag, it leaves a build cache that also serves the user's own builds.
FAST = -toolexec 'env GOGC=400 GOMEMLIMIT=3GiB'
FLIGHTS = echo 'Compiling the demo. The first time, this takes a few minutes.' && cd examples && go run $(FAST) ./flights

.DEFAULT_GOAL := help
.PHONY: help build fmt lint short test race apidiff vulncheck cover fuzz demo live site bundle page parity bench network scale buildtime benchpage nexmark growth contender cdc sink simulate chaos drills tutorial examples reconcile statebench damage verify bank calls plans cutovers brokers oldoffsets upgrade savepoints smoke history pause takeover soak clean campaign release installs measuring properties mixed backlog oldexamples slowrace starts platforms

# --- Daily work

# The flights job with an embedded broker (KAFKA=host:port: on that cluster).
demo: ## run the flights job on an embedded broker
	@$(FLIGHTS)

# The tests of topology are the largest by far, and compile in about half the time without inlining. They run apart,
# so that the other packages find topology in the cache as the demo has compiled it.
# The quick tests: those of "go test ./...", compiled faster and without go vet; installs nothing.
short: ## the quick tests; they install nothing
	@packages=$$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...) && \
		KOLKTEST_LONG=0 go test $(FAST) -vet=off $$(echo "$$packages" | grep -v /kolk/topology)
	@KOLKTEST_LONG=0 go test $(FAST) -vet=off -gcflags='-l -dwarf=false' ./topology/...

fmt: ## format all code
	@"$$(go env GOROOT)/bin/gofmt" -w .

# gofmt, go vet and staticcheck, in all modules; the API of the latest release, and other tests that start the compiler;
# promtool for the alerts.
lint: ## gofmt, go vet, staticcheck and the check of the API
	@.ci/lint

# The full tests: the long forms, the examples, Chromium, PostgreSQL and a real Apache Kafka (KAFKA=host:port: on that
# one); -race where goroutines meet.
test: ## the full tests, also on Apache Kafka
	@.ci/test test

help:
	@awk -F ':.*## ' '/^[a-z]+:.*## / { printf "make %-9s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# --- Now and then

# Compile everything, in all modules.
build:
	@.ci/each go build ./...

# The demo with its web UI, until Ctrl-C: LISTEN=localhost:8080.
live:
	@$(FLIGHTS) -live '$(or $(LISTEN),localhost:8080)'

# The manual as a web site with search, in bin/site/html; needs Python.
site:
	@.ci/site

# Format and build the web UI, after a change of its sources.
bundle:
	@.ci/page bundle

# Test coverage of the library, by package.
cover:
	@go test -tags scenarios -count 1 -timeout 1h -cover ./...

# Lists the exports, defaults and flags that the latest release lacks, and fails for a break of it that has no upgrade
# step.
apidiff:
	@$(if $(RECORD),: >internal/testing/breaks/breaks.txt)
	@KOLKTEST_RECORD='$(RECORD)' go test -tags compiler -vet=off -count 1 -v -run 'OfTheLatestRelease|EachBreak' \
		./internal/testing/breaks ./internal/testing/lint $$(git ls-files '*testdata/defaults.txt' | sed 's,^,./,; s,testdata/.*,,')

# Remove what builds and tests left here and in Go's test cache; jars stay in KOLK_CACHE.
clean:
	@rm -rf bin integration/bin integration/results*.json cover*.html
	@go clean -testcache

# --- The campaign, and other long checks

# The long checks with new seeds, for hours; resumes (ONLY=soak,chaos selects; KEEP=1: passes of earlier commits count;
# NEW=1: start over).
campaign: ## the long checks, for hours; see integration/README.md
	@$(if $(ONLY),,.ci/tools cc java javac mvn kcat curl python3 pip venv initdb mariadbd pgbouncer node npm chromium $(if $(filter Linux,$(shell uname)),qemu-aarch64 micromamba))
	@cd integration && go build -o ../bin/campaign ./cmd/campaign
	@[ ! -t 0 ] || export NO_SUDO=1; bin/campaign -only '$(ONLY)' $(if $(KEEP),-keep) $(if $(NEW),-new)

# The full tests with the race detector.
race:
	@.ci/test race

# Every fuzz target for FUZZTIME=10s.
fuzz:
	@.ci/fuzz $(FUZZTIME)

# The web UI in Chromium, against three instances; leaves screenshots in internal/tools/page/_web/build/shots.
page:
	@.ci/page test

# The library's property tests with other cases: SEED=1.
properties:
	@KOLKTEST_SEED=$(SEED) go test -tags scenarios -vet=off -count 1 -timeout 1h \
		$$(go list -tags scenarios -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | awk '/ .*(rapid|storetest|statetest)/ { print $$1 }')

# The race detector where goroutines meet, also for the slow tests, which make test runs without it.
slowrace:
	@.ci/test slowrace

# The tests of the measuring and judging tools, and of the test servers without kolk.
measuring:
	@.ci/tools java javac mvn python3 pip
	@cd integration && files=$$(grep -rl --include '*_test.go' '^//go:build measuring' .) && \
		tests=$$(sed -n 's/^func \(Test[A-Za-z0-9_]*\).*/\1/p' $$files | paste -s -d '|' -) && \
		go run ./cmd/withkafka go test -tags measuring -vet=off -count 1 -timeout 1h -run "^($$tests)\$$" \
		$$(echo "$$files" | sed 's,/[^/]*$$,,' | sort -u) $(ARGS)

# Kafka Streams' test vectors, passed/total by family (KOLK_PARITY=dir: other vectors).
parity:
	@cd integration && go run ./cmd/parity

# Random applications and faults in virtual time: HISTORIES=5000 of each KIND (faults, commands, repeats, bugs), with
# new seeds or from SEED=n; HISTORY=name runs one; KAFKA_HISTORIES=50 on a real broker (ARGS: see
# internal/testing/simulator/README.md).
simulate:
ifdef KAFKA_HISTORIES
	@.ci/tools java javac mvn
	@cd integration && go test -tags scenarios,simulator -vet=off -count 1 -timeout 0 -v ./simulator $(WHICH) -histories $(KAFKA_HISTORIES) $(ARGS)
else
	@cd internal/testing/simulator && go test -tags scenarios -vet=off -count 1 -timeout 0 -run TestSimulation $(WHICH) -histories $(HISTORIES) $(ARGS)
endif
simulate: WHICH = $(if $(KIND),-kind $(KIND)) $(if $(filter-out file,$(origin SEED)),-seed $(SEED)) $(if $(HISTORY),-history '$(HISTORY)')

# Each pair of changes of small topologies, with every subset of the tasks committing first.
starts:
	@go test -tags scenarios -vet=off -count 1 -timeout 30m ./internal/testing/starts -changes 2

# The tests of the latest release's examples, which include its manual's samples, with this code.
oldexamples:
	@.ci/tools cc
	@cd integration && go test -tags drills -vet=off -count 1 -timeout 1h -v -run ExamplesOfTheLatestRelease ./release

# Kill instances and brokers at random and compare with a batch: FAULTS=20 SEED=1, JOB=flights for one job, NODES=3 for
# three brokers, LINK=2+10 through a delaying proxy (ARGS=-h: more).
chaos:
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/chaos -faults $(FAULTS) -seed $(SEED) -nodes $(NODES) $(if $(LINK),-link '$(LINK)') $(if $(JOB),-job $(JOB)) $(ARGS)

# An Ordered job on ten times its Memory, with one partition far behind: compares with a batch, and checks the memory
# (Linux): SEED=1.
backlog:
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/chaos -backlog -seed $(SEED) $(ARGS)

# Chaos with instances of the latest release in the same group: FAULTS=20 SEED=1 JOB=count,flights,waits.
mixed:
	@.ci/tools java javac mvn
	@.ci/mixed -faults $(FAULTS) -seed $(SEED) -job $(or $(JOB),$(MIXED)) $(ARGS)
mixed: MIXED = count,flights,waits

# An operator's tasks with the commands of docs/, compared with a batch: DRILLS=a,b selects; KILLS=20 SEED=1 kills the
# commands that write (ARGS=-v: transcripts).
drills:
	@.ci/tools java javac mvn cc
	@cd integration/drills && go test -tags drills -vet=off -timeout 3h -run TestDrills -drills '$(DRILLS)' -kills $(or $(KILLS),0) -seed $(SEED) $(ARGS)

# Every block of docs/tutorial.md from an empty directory, with Python and a real broker; compares the output.
tutorial:
	@.ci/tools java javac mvn python3 venv curl
	@cd integration && go test -tags drills -vet=off -count 1 -timeout 30m -v ./tutorial $(ARGS)

# The example programs of a count, a window, a join, a deduplication and a sequence; a slow producer; and seven nightly
# runs, on a real broker.
examples:
	@.ci/tools java javac mvn cc
	@cd integration && go test -tags drills -vet=off -count 1 -run 'TestExamples|TestNightly' ./drills

# Demo, kill test and ACLs on Kafka VERSIONS=3.4.1,3.9.1,4.2.2,4.4.0; a partition without a leader, ROUNDS=10 times, on
# LEADERLESS=4.2.2,4.3.1,4.4.0; a copy, a backlog and a restore under a quota; queries in a rolling update.
brokers:
	@.ci/tools java javac mvn
	@cd integration && go test -tags brokers -vet=off -count 1 -v -timeout 3h ./versions -versions '$(VERSIONS)' -leaderless '$(LEADERLESS)' -rounds $(ROUNDS)

# Validates deploy/kubernetes with a real API server; runs the demo and the tests of storage and serdes on ARM64, under
# QEMU (Linux; needs micromamba; ARGS='-run Manifests': a part).
platforms:
	@.ci/tools java javac mvn qemu-aarch64 micromamba
	@cd integration && go test -tags platforms -vet=off -count 1 -timeout 2h -v ./platforms $(ARGS)

# Fences a real broker until it answers with old offsets; no record may count twice (ARGS='-kafka 4.4.0').
oldoffsets:
	@.ci/tools java javac mvn
	@cd integration && go test -tags brokers -vet=off -count 1 -v -timeout 1h ./oldoffsets $(ARGS)

# Opens every recording of every release; then upgrades, rolling deploys and rollbacks with the latest one on a real
# broker.
upgrade:
	@.ci/tools java javac mvn
	@go test -tags scenarios -vet=off -count 1 -timeout 1h ./internal/testing/everystate -all
	@cd integration && go test -vet=off -count 1 -timeout 1h -parallel 3 -v ./upgrade -all

# Savepoints interrupted at each request; then from 4 to 8 partitions on a real broker, with 20 kills of each command.
savepoints:
	@.ci/tools java javac mvn
	@go test -tags scenarios -vet=off -count 1 -timeout 1h -run Savepoint ./internal/tools/verbs -savepoints 1
	@cd integration && go test -tags savepoints -vet=off -count 1 -timeout 3h -v -run Savepoints ./upgrade -seed $(SEED)

# examples/cdc on PostgreSQL and Debezium, killed and compared with SQL: SEED=1; then every column type in every mode;
# MariaDB and flat rows.
cdc:
	@.ci/tools java javac mvn initdb mariadbd
	@cd integration && go test -tags cdc -vet=off -count 1 -timeout 1h -v ./cdc -seed $(SEED) $(ARGS)

# The SQL sink on PostgreSQL, MariaDB and SQLite, and behind pgbouncer; also while instances and the database are killed
# or frozen: ROUNDS=10 SEED=1.
sink:
	@.ci/tools java javac mvn initdb mariadbd pgbouncer cc
	@cd integration && go test -tags sink -vet=off -count 1 -timeout 1h -v ./sqlsink -rounds $(ROUNDS) -seed $(SEED) $(ARGS)

# reconcile finds planted faults in 3 million records, and a wrong function against PostgreSQL; 200 random topologies;
# the history that graph says each pair of operators needs.
reconcile:
	@.ci/tools java javac mvn initdb
	@cd integration && go test -tags cdc -vet=off -count 1 -timeout 1h -v -skip Costs ./reconcile -records 3000000 $(ARGS)
	go test -tags scenarios -vet=off -count 1 -timeout 1h -run ReconcileRandom ./internal/tools/verbs -topologies 200
	go test -tags scenarios -vet=off -count 1 -timeout 1h -run CoversWhat ./internal/testing/catalog -pairs

# 500 random bit flips, zeroed pages and cuts in stores that run, were stopped or were killed; 1,000 power losses.
damage:
	go test -count=1 -timeout 30m -run 'TestRandomDamage|TestPowerLoss' ./store/badgerstore -damage 500 -crashes 1000

# examples/bank with 50 clients that retry, through 50 kills and moves (ARGS=-epochs: past the last epoch of a producer
# id).
bank:
	@.ci/tools java javac mvn
	@cd integration && go test -vet=off -count 1 -timeout 1h -v ./requests -kills 50 -seed $(SEED) $(ARGS)

# 3,000 random histories of a group; time and size of a plan for 200 instances and 5,000 tasks.
plans:
	go test -count=1 -timeout 60m -run TestHistories -bench Plan ./rebalance -histories 3000

# Pause, resume, dualrun start, cutover and backfill --all, killed at each of their requests and run again.
cutovers:
	go test -tags scenarios -count=1 -timeout 60m -run '(Cutover|DualRunStart|PauseAndResume)Survive' ./internal/tools/verbs -dualrun.stride 1 \
		-dualrun.seeds 30
	go test -tags scenarios -count=1 -timeout 60m -run CutoverSurvives ./internal/testing/rebuilds -dualrun.stride 1
	go test -tags scenarios -count=1 -timeout 60m -run AllSurvives ./internal/testing/backfills -all.stride 1

# Kafka's own system tests judge kolk while clients are killed: KILLS=4 SEED=1.
smoke:
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/smoke -kills $(or $(KILLS),4) -seed $(SEED)

# Ever new keys for a minute at an hour of event time a second (ARGS=-h: more), then a virtual week of checkpoints:
# fails if state, disk or CPU time grow.
soak:
	@cd integration && go run ./cmd/soak -seed $(SEED) $(ARGS)
	go test -count=1 -timeout 60m -v -run TestOldStoreCosts ./store/badgerstore -hours 168

# --- Measurements

# kolk, Kafka Streams and a raw loop on one real broker: SCENARIO=count,window,join,ssjoin,dedup,avro,timed-sum,timed-join
# N=2000000 records RUNS=3 (BASE=commit: kolk against that commit; steady: updates of 5 million keys; dedup alone: N=50000000 RUNS=1;
# ARGS=-h: more).
bench:
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/bench $(if $(SCENARIO),-scenarios '$(SCENARIO)') $(if $(N),-records $(N)) $(if $(RUNS),-runs $(RUNS)) $(if $(BASE),-against '$(BASE)') $(ARGS)

# kolk and Kafka Streams through a delaying proxy, 40 minutes for each link: LINKS=2+10 (ms of a round trip + of a
# write; also 0,2,10,40,2+100) CASES=count,windows,call-0,call-3,live,hop,hop-window,join,timed-join,start-2,start-16
# (count@40: at that link) PRODUCTS=kolk,kolk-unordered,kolk-30ms,streams,streams-1s,streams-10ms,streams-versioned RUNS=3
# SECONDS=15 NODES=1 (BASE=commit: also kolk at that commit, or BASE=/path of make contender; PROFILES=dir).
network:
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/network -nodes $(NODES) $(if $(LINKS),-links '$(LINKS)') $(if $(CASES),-cases '$(CASES)') $(if $(PRODUCTS),-products '$(PRODUCTS)') $(if $(RUNS),-runs $(RUNS)) $(if $(SECONDS),-seconds $(SECONDS)) $(if $(BASE),-against '$(BASE)') $(if $(PROFILES),-profiles '$(abspath $(PROFILES))') $(ARGS)

# State beyond the page cache, memory limits and 512 tasks, beside Kafka Streams:
# TRIALS=restore,updates,zipf,latency,window,join,dedup,sizes,limits,nexmark,tasks,peer PRODUCTS=kolk,streams
# KEYS=12000000 RUNS=3 (BASE=commit: also kolk at that commit; PROFILES=dir; ARGS=-h: more).
scale:
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/scale $(if $(TRIALS),-trials '$(TRIALS)') $(if $(PRODUCTS),-products '$(PRODUCTS)') $(if $(KEYS),-keys $(KEYS)) $(if $(RUNS),-runs $(RUNS)) $(if $(BASE),-against '$(BASE)') $(if $(PROFILES),-profiles '$(abspath $(PROFILES))') $(ARGS)

# CPU seconds to rebuild examples/shop of 0.2.0 after an edit, against a program without a topology: RUNS=3.
buildtime:
	@.ci/buildtime $(RUNS)

# Measure the parts that have no results (all take over two hours), and write docs/benchmarks.md, its chart and README's
# figures (PARTS=calls,tasks: only measure these; RENDER=1: only write; TINY=1: try it; RESULTS=dir).
benchpage:
	@$(if $(RENDER),,.ci/tools java javac mvn python3 pip)
	@cd integration && go run ./cmd/benchpage $(if $(PARTS),-parts '$(PARTS)') $(if $(RENDER),-render) $(if $(TINY),-tiny) $(if $(RESULTS),-results '$(abspath $(RESULTS))')

# Nexmark with kolk and Flink, judged by DuckDB: QUERIES=q1,q9 N=250000 events RUNS=3 (BASE=commit: kolk against that
# commit; ARGS=-kolk: without Flink; ARGS=-h: more).
nexmark:
	@.ci/tools java javac mvn python3 pip
	@cd integration && go run ./cmd/nexmark $(if $(QUERIES),-queries '$(QUERIES)') $(if $(BASE),-against '$(BASE)') $(if $(N),-events $(N)) $(if $(RUNS),-runs $(RUNS)) $(ARGS)

# How the CPU time of an event grows with longer lists, more windows and more events: N=100000 RUNS=3.
growth:
	@.ci/tools java javac mvn python3 pip
	@cd integration && go run ./cmd/nexmark -growth -events $(or $(N),100000) $(if $(RUNS),-runs $(RUNS)) $(ARGS)

# Build kolk's program for the benchmark at OUT=path.
contender:
	@cd integration && go build -o '$(abspath $(OUT))' ./cmd/contender

# CPU time and memory of reconcile, a savepoint and backfill --all, at 1 and 10 million keys; time, pause and memory of
# a backfill of 10 million records.
statebench:
	@.ci/tools java javac mvn
	@cd integration && go test -vet=off -count 1 -timeout 2h -v -run Costs ./reconcile -keys 1000000,10000000 -backfill-keys 1000000 $(ARGS)

# Time and memory of "state verify" for 5 million rows, beside an instance and after its kill (Linux).
verify:
	@.ci/tools java javac mvn
	@cd integration && go test -vet=off -count 1 -timeout 30m -v ./verify -rows 5000000

# Time from Send to the answer, beside Kafka Streams with commits every 100 and 10 ms (ARGS='-bench Calls/brokers=1': a
# part).
calls:
	@.ci/tools java javac mvn
	@cd integration && go test -vet=off -timeout 1h -run '^$$' -benchtime 1x -bench Calls ./requests $(ARGS)

# Final results of two hours of orders, and their join with changing prices, by kolk and Kafka Streams, compared with a
# batch: MODE=cases checks more; MODE=cost or cost-live: what event-time order costs (ARGS=-h: more).
history:
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/history $(if $(MODE),-mode $(MODE)) $(ARGS)

# The pauses of a join, a stop, a replacement and a kill, beside Kafka Streams; then all of takeover: RUNS=3
# PAUSES=kolk:1:3000000,... (product:standbys:keys; ARGS=-h: more).
pause:
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/takeover -pauses '$(PAUSES)' $(if $(RUNS),-times $(RUNS)) $(ARGS)

# Seconds from kill -9 to the first record processed elsewhere, and what a restart reads (ARGS=-only-kills:
# only the pauses with a restart and a standby).
takeover:
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/takeover $(if $(RUNS),-times $(RUNS)) $(ARGS)

# --- Releases

# Check, commit and tag the version in version.go; pushes nothing (CHECKS='vulncheck lint test race campaign').
release: ## check, commit and tag a release; pushes nothing
	@CHECKS='$(CHECKS)' .ci/release

# go get, README's program and go install, from a local module proxy with the last commit; README's steps from an older
# Go (REVISION=tag: that one).
installs:
	@.ci/installs $(REVISION)

# Known vulnerabilities that the library reaches; needs network access to vuln.go.dev.
vulncheck:
	@.ci/vulncheck
