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

##@ Daily work

demo: ## the flights job with an embedded broker (KAFKA=host:port: on that cluster)
	@$(FLIGHTS)

# The tests of topology are the largest by far, and compile in about half the time without inlining. They run apart,
# so that the other packages find topology in the cache as the demo has compiled it.
short: ## the quick tests: those of "go test ./...", compiled faster and without go vet; installs nothing
	@packages=$$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...) && \
		KOLKTEST_LONG=0 go test $(FAST) -vet=off $$(echo "$$packages" | grep -v /kolk/topology)
	@KOLKTEST_LONG=0 go test $(FAST) -vet=off -gcflags='-l -dwarf=false' ./topology/...

fmt: ## format everything with the toolchain's gofmt
	@"$$(go env GOROOT)/bin/gofmt" -w .

lint: ## gofmt, go vet and staticcheck, in all modules; the API of the latest release, and other tests that start the compiler; promtool for the alerts
	@.ci/lint

test: ## the full tests: the long forms, the examples, Chromium, PostgreSQL and a real Apache Kafka (KAFKA=host:port: on that one); -race where goroutines meet
	@.ci/test test

help: ## list the targets
	@awk -F ':.*## ' '/^##@ / { printf "%s%s:\n", n++ ? "\n" : "", substr($$0, 5) } \
		/^[a-z]+:.*## / { printf "  make %-10s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Now and then

build: ## compile everything, in all modules
	@.ci/each go build ./...

live: ## the demo with its web UI, until Ctrl-C: LISTEN=localhost:8080
	@$(FLIGHTS) -live '$(or $(LISTEN),localhost:8080)'

site: ## the manual as a web site with search, in bin/site/html; needs Python
	@.ci/site

bundle: ## format and build the web UI, after a change of its sources
	@.ci/page bundle

cover: ## test coverage of the library, by package
	@go test -tags scenarios -count 1 -timeout 1h -cover ./...

apidiff: ## lists the exports, defaults and flags that the latest release lacks, and fails for a break of it that has no upgrade step
	@$(if $(RECORD),: >internal/testing/breaks/breaks.txt)
	@KOLKTEST_RECORD='$(RECORD)' go test -tags compiler -vet=off -count 1 -v -run 'OfTheLatestRelease|EachBreak' \
		./internal/testing/breaks ./internal/testing/lint $$(git ls-files '*testdata/defaults.txt' | sed 's,^,./,; s,testdata/.*,,')

clean: ## remove what builds and tests left here and in Go's test cache; jars stay in KOLK_CACHE
	@rm -rf bin integration/bin integration/results*.json cover*.html
	@go clean -testcache

##@ The campaign, and other long checks

campaign: ## the long checks with new seeds, for hours; resumes (ONLY=soak,chaos selects; KEEP=1: passes of earlier commits count; NEW=1: start over)
	@$(if $(ONLY),,.ci/tools cc java javac mvn kcat curl python3 pip venv initdb mariadbd pgbouncer node npm chromium $(if $(filter Linux,$(shell uname)),qemu-aarch64))
	@cd integration && go build -o ../bin/campaign ./cmd/campaign
	@[ ! -t 0 ] || export NO_SUDO=1; bin/campaign -only '$(ONLY)' $(if $(KEEP),-keep) $(if $(NEW),-new)

race: ## the full tests with the race detector
	@.ci/test race

fuzz: ## every fuzz target for FUZZTIME=10s
	@.ci/fuzz $(FUZZTIME)

page: ## the web UI in Chromium, against three instances; leaves screenshots in internal/tools/page/_web/build/shots
	@.ci/page test

properties: ## the library's property tests with other cases: SEED=1
	@KOLKTEST_SEED=$(SEED) go test -tags scenarios -vet=off -count 1 -timeout 1h \
		$$(go list -tags scenarios -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | awk '/ .*(rapid|storetest|statetest)/ { print $$1 }')

slowrace: ## the race detector where goroutines meet, also for the slow tests, which make test runs without it
	@.ci/test slowrace

measuring: ## the tests of the measuring and judging tools, and of the test servers without kolk
	@.ci/tools java javac mvn python3 pip
	@cd integration && files=$$(grep -rl --include '*_test.go' '^//go:build measuring' .) && \
		tests=$$(sed -n 's/^func \(Test[A-Za-z0-9_]*\).*/\1/p' $$files | paste -s -d '|' -) && \
		go run ./cmd/withkafka go test -tags measuring -vet=off -count 1 -timeout 1h -run "^($$tests)\$$" \
		$$(echo "$$files" | sed 's,/[^/]*$$,,' | sort -u) $(ARGS)

parity: ## Kafka Streams' test vectors, passed/total by family (KOLK_PARITY=dir: other vectors)
	@cd integration && go run ./cmd/parity

simulate: ## random applications and faults in virtual time: HISTORIES=5000 of each KIND (faults, commands, repeats, bugs), with new seeds or from SEED=n; HISTORY=name runs one; KAFKA_HISTORIES=50 on a real broker (ARGS: see CONTRIBUTING.md)
ifdef KAFKA_HISTORIES
	@.ci/tools java javac mvn
	@cd integration && go test -tags scenarios,simulator -vet=off -count 1 -timeout 0 -v ./simulator $(WHICH) -histories $(KAFKA_HISTORIES) $(ARGS)
else
	@cd internal/testing/simulator && go test -tags scenarios -vet=off -count 1 -timeout 0 -run TestSimulation $(WHICH) -histories $(HISTORIES) $(ARGS)
endif
simulate: WHICH = $(if $(KIND),-kind $(KIND)) $(if $(filter-out file,$(origin SEED)),-seed $(SEED)) $(if $(HISTORY),-history '$(HISTORY)')

starts: ## each pair of changes of small topologies, with every subset of the tasks committing first
	@go test -tags scenarios -vet=off -count 1 -timeout 30m ./internal/testing/starts -changes 2

oldexamples: ## the tests of the latest release's examples, which include its manual's samples, with this code
	@.ci/tools cc
	@cd integration && go test -tags drills -vet=off -count 1 -timeout 1h -v -run ExamplesOfTheLatestRelease ./release

chaos: ## kill instances and brokers at random and compare with a batch: FAULTS=20 SEED=1, JOB=flights for one job, NODES=3 for three brokers, LINK=2+10 through a delaying proxy (ARGS=-h: more)
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/chaos -faults $(FAULTS) -seed $(SEED) -nodes $(NODES) $(if $(LINK),-link '$(LINK)') $(if $(JOB),-job $(JOB)) $(ARGS)

backlog: ## an Ordered job on ten times its Memory, with one partition far behind: compares with a batch, and checks the memory (Linux): SEED=1
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/chaos -backlog -seed $(SEED) $(ARGS)

mixed: ## chaos with instances of the latest release in the same group: FAULTS=20 SEED=1 JOB=count,flights,waits
	@.ci/tools java javac mvn
	@.ci/mixed -faults $(FAULTS) -seed $(SEED) -job $(or $(JOB),$(MIXED)) $(ARGS)
mixed: MIXED = count,flights,waits

drills: ## an operator's tasks with the commands of docs/, compared with a batch: DRILLS=a,b selects; KILLS=20 SEED=1 kills the commands that write (ARGS=-v: transcripts)
	@.ci/tools java javac mvn cc
	@cd integration/drills && go test -tags drills -vet=off -timeout 3h -run TestDrills -drills '$(DRILLS)' -kills $(or $(KILLS),0) -seed $(SEED) $(ARGS)

tutorial: ## every block of docs/tutorial.md from an empty directory, with Python and a real broker; compares the output
	@.ci/tools java javac mvn python3 venv curl
	@cd integration && go test -tags drills -vet=off -count 1 -timeout 30m -v ./tutorial $(ARGS)

examples: ## the example programs of a count, a window, a join, a deduplication and a sequence; a slow producer; and seven nightly runs, on a real broker
	@.ci/tools java javac mvn cc
	@cd integration && go test -tags drills -vet=off -count 1 -run 'TestExamples|TestNightly' ./drills

brokers: ## demo, kill test and ACLs on Kafka VERSIONS=3.4.1,3.9.1,4.2.2,4.4.0; a partition without a leader, ROUNDS=10 times, on LEADERLESS=4.2.2,4.3.1,4.4.0; a copy, a backlog and a restore under a quota; queries in a rolling update
	@.ci/tools java javac mvn
	@cd integration && go test -tags brokers -vet=off -count 1 -v -timeout 3h ./versions -versions '$(VERSIONS)' -leaderless '$(LEADERLESS)' -rounds $(ROUNDS)

platforms: ## validates deploy/kubernetes with a real API server; runs the demo and the tests of storage and serdes on ARM64, under QEMU (Linux; needs micromamba; ARGS='-run Manifests': a part)
	@.ci/tools java javac mvn qemu-aarch64
	@cd integration && go test -tags platforms -vet=off -count 1 -timeout 2h -v ./platforms $(ARGS)

oldoffsets: ## fences a real broker until it answers with old offsets; no record may count twice (ARGS='-kafka 4.4.0')
	@.ci/tools java javac mvn
	@cd integration && go test -tags brokers -vet=off -count 1 -v -timeout 1h ./oldoffsets $(ARGS)

upgrade: ## opens every recording of every release; then upgrades, rolling deploys and rollbacks with the latest one on a real broker
	@.ci/tools java javac mvn
	@go test -tags scenarios -vet=off -count 1 -timeout 1h ./internal/testing/everystate -all
	@cd integration && go test -vet=off -count 1 -timeout 1h -parallel 3 -v ./upgrade -all

savepoints: ## savepoints interrupted at each request; then from 4 to 8 partitions on a real broker, with 20 kills of each command
	@.ci/tools java javac mvn
	@go test -tags scenarios -vet=off -count 1 -timeout 1h -run Savepoint ./internal/tools/verbs -savepoints 1
	@cd integration && go test -tags savepoints -vet=off -count 1 -timeout 3h -v -run Savepoints ./upgrade -seed $(SEED)

cdc: ## examples/cdc on PostgreSQL and Debezium, killed and compared with SQL: SEED=1; then every column type in every mode; MariaDB and flat rows
	@.ci/tools java javac mvn initdb mariadbd
	@cd integration && go test -tags cdc -vet=off -count 1 -timeout 1h -v ./cdc -seed $(SEED) $(ARGS)

sink: ## the SQL sink on PostgreSQL, MariaDB and SQLite, and behind pgbouncer; also while instances and the database are killed or frozen: ROUNDS=10 SEED=1
	@.ci/tools java javac mvn initdb mariadbd pgbouncer cc
	@cd integration && go test -tags sink -vet=off -count 1 -timeout 1h -v ./sqlsink -rounds $(ROUNDS) -seed $(SEED) $(ARGS)

reconcile: ## reconcile finds planted faults in 3 million records, and a wrong function against PostgreSQL; 200 random topologies
	@.ci/tools java javac mvn initdb
	@cd integration && go test -tags cdc -vet=off -count 1 -timeout 1h -v -skip Costs ./reconcile -records 3000000 $(ARGS)
	go test -tags scenarios -vet=off -count 1 -timeout 1h -run ReconcileRandom ./internal/tools/verbs -topologies 200

damage: ## 500 random bit flips, zeroed pages and cuts in stores that run, were stopped or were killed; 1,000 power losses
	go test -count=1 -timeout 30m -run 'TestRandomDamage|TestPowerLoss' ./store/badgerstore -damage 500 -crashes 1000

bank: ## examples/bank with 50 clients that retry, through 50 kills and moves (ARGS=-epochs: past the last epoch of a producer id)
	@.ci/tools java javac mvn
	@cd integration && go test -vet=off -count 1 -timeout 1h -v ./requests -kills 50 -seed $(SEED) $(ARGS)

plans: ## 3,000 random histories of a group; time and size of a plan for 200 instances and 5,000 tasks
	go test -count=1 -timeout 60m -run TestHistories -bench Plan ./rebalance -histories 3000

cutovers: ## pause, resume, dualrun start and cutover, killed at each of their requests and run again
	go test -tags scenarios -count=1 -timeout 60m -run '(Cutover|DualRunStart|PauseAndResume)Survive' ./internal/tools/verbs -dualrun.stride 1 \
		-dualrun.seeds 30
	go test -tags scenarios -count=1 -timeout 60m -run CutoverSurvives ./internal/testing/rebuilds -dualrun.stride 1

smoke: ## Kafka's own system tests judge kolk while clients are killed: KILLS=4 SEED=1
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/smoke -kills $(or $(KILLS),4) -seed $(SEED)

soak: ## ever new keys for a minute at an hour of event time a second (ARGS=-h: more), then a virtual week of checkpoints: fails if state, disk or CPU time grow
	@cd integration && go run ./cmd/soak -seed $(SEED) $(ARGS)
	go test -count=1 -timeout 60m -v -run TestOldStoreCosts ./store/badgerstore -hours 168

##@ Measurements

bench: ## kolk, Kafka Streams and a raw loop on one real broker: SCENARIO=count,window,join,ssjoin,dedup,avro N=2000000 records RUNS=3 (BASE=commit: kolk against that commit; steady: updates of 5 million keys; dedup alone: N=50000000 RUNS=1; ARGS=-h: more)
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/bench $(if $(SCENARIO),-scenarios '$(SCENARIO)') $(if $(N),-records $(N)) $(if $(RUNS),-runs $(RUNS)) $(if $(BASE),-against '$(BASE)') $(ARGS)

network: ## kolk and Kafka Streams through a delaying proxy, 40 minutes for each link: LINKS=2+10 (ms of a round trip + of a write; also 0,2,10,40,2+100) CASES=count,windows,call-0,call-3,live,hop,hop-ordered,hop-window,join,start-2,start-16 (count@40: at that link) PRODUCTS=kolk,kolk-strict,kolk-30ms,streams,streams-1s,streams-10ms RUNS=3 SECONDS=15 NODES=1 (BASE=commit: also kolk at that commit, or BASE=/path of make contender; PROFILES=dir)
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/network -nodes $(NODES) $(if $(LINKS),-links '$(LINKS)') $(if $(CASES),-cases '$(CASES)') $(if $(PRODUCTS),-products '$(PRODUCTS)') $(if $(RUNS),-runs $(RUNS)) $(if $(SECONDS),-seconds $(SECONDS)) $(if $(BASE),-against '$(BASE)') $(if $(PROFILES),-profiles '$(abspath $(PROFILES))') $(ARGS)

scale: ## state beyond the page cache, memory limits and 512 tasks, beside Kafka Streams: TRIALS=restore,updates,zipf,latency,window,join,dedup,sizes,limits,nexmark,tasks,peer PRODUCTS=kolk,streams KEYS=12000000 RUNS=3 (BASE=commit: also kolk at that commit; PROFILES=dir; ARGS=-h: more)
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/scale $(if $(TRIALS),-trials '$(TRIALS)') $(if $(PRODUCTS),-products '$(PRODUCTS)') $(if $(KEYS),-keys $(KEYS)) $(if $(RUNS),-runs $(RUNS)) $(if $(BASE),-against '$(BASE)') $(if $(PROFILES),-profiles '$(abspath $(PROFILES))') $(ARGS)

buildtime: ## CPU seconds to rebuild examples/shop of 0.2.0 after an edit, against a program without a topology: RUNS=3
	@.ci/buildtime $(RUNS)

benchpage: ## measure the parts that have no results (all take over two hours), and write docs/benchmarks.md, its chart and README's figures (PARTS=calls,tasks: only measure these; RENDER=1: only write; TINY=1: try it; RESULTS=dir)
	@$(if $(RENDER),,.ci/tools java javac mvn python3 pip)
	@cd integration && go run ./cmd/benchpage $(if $(PARTS),-parts '$(PARTS)') $(if $(RENDER),-render) $(if $(TINY),-tiny) $(if $(RESULTS),-results '$(abspath $(RESULTS))')

nexmark: ## Nexmark with kolk and Flink, judged by DuckDB: QUERIES=q1,q9 N=250000 events RUNS=3 (BASE=commit: kolk against that commit; ARGS=-kolk: without Flink; ARGS=-h: more)
	@.ci/tools java javac mvn python3 pip
	@cd integration && go run ./cmd/nexmark $(if $(QUERIES),-queries '$(QUERIES)') $(if $(BASE),-against '$(BASE)') $(if $(N),-events $(N)) $(if $(RUNS),-runs $(RUNS)) $(ARGS)

growth: ## how the CPU time of an event grows with longer lists, more windows and more events: N=100000 RUNS=3
	@.ci/tools java javac mvn python3 pip
	@cd integration && go run ./cmd/nexmark -growth -events $(or $(N),100000) $(if $(RUNS),-runs $(RUNS)) $(ARGS)

contender: ## build kolk's program for the benchmark at OUT=path
	@cd integration && go build -o '$(abspath $(OUT))' ./cmd/contender

statebench: ## CPU time and memory of reconcile, a savepoint and backfill --all, at 1 and 10 million keys; time, pause and memory of a backfill of 10 million records
	@.ci/tools java javac mvn
	@cd integration && go test -vet=off -count 1 -timeout 2h -v -run Costs ./reconcile -keys 1000000,10000000 -backfill-keys 1000000 $(ARGS)

verify: ## time and memory of "state verify" for 5 million rows, beside an instance and after its kill (Linux)
	@.ci/tools java javac mvn
	@cd integration && go test -vet=off -count 1 -timeout 30m -v ./verify -rows 5000000

calls: ## time from Send to the answer, beside Kafka Streams with commits every 100 and 10 ms (ARGS='-bench Calls/brokers=1': a part)
	@.ci/tools java javac mvn
	@cd integration && go test -vet=off -timeout 1h -run '^$$' -benchtime 1x -bench Calls ./requests $(ARGS)

history: ## final results of two hours of orders, and their join with changing prices, by kolk and Kafka Streams, compared with a batch: MODE=cases, years or delay measures more; MODE=cost or cost-live: what NewStrict costs (ARGS=-h: more)
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/history $(if $(MODE),-mode $(MODE)) $(ARGS)

pause: ## the pauses of a join, a stop, a replacement and a kill, beside Kafka Streams; then all of takeover: RUNS=3 PAUSES=kolk:1:3000000,... (product:standbys:keys; ARGS=-h: more)
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/takeover -pauses '$(PAUSES)' $(if $(RUNS),-times $(RUNS)) $(ARGS)

takeover: ## seconds from kill -9 to the first record processed elsewhere, commit latency, what a restart reads (ARGS=-only-kills: only the pauses with a restart and a standby)
	@.ci/tools java javac mvn
	@cd integration && go run ./cmd/takeover $(if $(RUNS),-times $(RUNS)) $(ARGS)

##@ Releases

release: ## check, commit and tag the version in version.go; pushes nothing (CHECKS='vulncheck lint test race campaign')
	@CHECKS='$(CHECKS)' .ci/release

installs: ## go get, README's program and go install, from a local module proxy with the last commit; README's steps from an older Go (REVISION=tag: that one)
	@.ci/installs $(REVISION)

vulncheck: ## known vulnerabilities that the library reaches; needs network access to vuln.go.dev
	@.ci/vulncheck
