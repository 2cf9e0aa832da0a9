package notice

// This is the table of kinds: name, severity, and the command that helps. The comments become
// docs/notices.md. That of a group is a heading. That of a kind has the meaning, examples of
// subjects, and perhaps the page with the details.
//
// A kind is made by defineWrong if kolk has seen a result that is wrong, lost or repeated. Its
// severity is at least Warning. It is made by defineRisk if a shape or a setting makes that
// possible. A guess from the shape of a topology is an Info, because correct programs get it too.
// Results that only come late do not count. After a change, run:
//
//	go test ./internal/testing/lint -run Notice -update

// Outages and hangs.
var (
	// No broker has responded for about 20 seconds.
	// Subject: `brokers`
	Brokers = define("brokers", Critical)
	// A serde or a function reports an outage.
	// Subject: `serdes of task 0_3`
	// See: services.md
	Outage = define("outage", Critical)
	// `LookUpAsync` has an outage, or calls that do not return after their timeout or block too long.
	// Subject: `calls of score, task 0_3`
	// See: services.md#many-calls-at-a-time
	Calls = define("calls", Critical)
	// A function has not returned for a minute. After five minutes, or 15 in the `Init` of a task
	// that opens, the instance fails its liveness probe, and leaves the group if others can take
	// its tasks. It cancels their contexts 30 seconds later.
	// Subject: `functions of the topology`
	// See: services.md#a-function-that-does-not-return
	Hang = define("hang", Critical)
	// The restore of a store, or the copy of a global table, has made no progress for a minute.
	// Subject: `task 0_3`, `global table rates`
	StalledRestore = define("stalled-restore", Critical, "doctor")
)

// Tasks that do not start.
var (
	// A step of the start has taken 45 seconds, or has had no coordinator for 15.
	// Subject: `start`
	// See: requirements.md#a-single-broker
	SlowStart = define("slow-start", Warning, "doctor")
	// The instance waits for its group, which lacks topics, or has members of another program.
	// Subject: `group shop`
	Group = define("group", Warning)
	// The brokers do not give what the task needs to open.
	// Subject: `task 0_3`, `standby of task 0_3`
	Unopened = define("unopened", Warning, "doctor")
	// A transaction that does not end holds the offsets of the task.
	// Subject: `inputs of task 0_3`
	HeldOffsets = define("held-offsets", Warning, "doctor")
	// The brokers return offsets from before the last commit. The task, or the start, waits for the
	// right ones.
	// Subject: `offsets of task 0_3`, `offsets of the group`
	// See: requirements.md#old-offsets
	OldOffsets = define("old-offsets", Warning)
	// The `Init` of a processor has not returned for a minute.
	// Subject: `task 0_3`
	SlowInit = define("slow-init", Warning)
)

// Tasks that wait.
var (
	// For 15 seconds, the task has waited for records that the broker has, for the rows of a
	// `Repartitioned` table, or for a partition that it is far ahead of. The wait for such a
	// partition keeps open windows from piling up (watermark alignment), and ends when that
	// partition has not moved for a minute.
	// Subject: `inputs of task 0_3`
	Waiting = define("waiting", Warning)
	// An input partition has had no leader that responds for one to two minutes.
	// Subject: `input orders/3`
	SilentLeader = define("silent-leader", Warning)
	// A producer upstream has kept a transaction open for a minute. The records after its start
	// count as lag. Or a worker waits until the brokers confirm the end of its own transaction.
	// Subject: `input orders/3`, `transactions of <id>`
	// See: alerts.md#kolkinputstuck
	OpenTransaction = define("open-transaction", Warning, "doctor")
	// Watermarks could not be looked up for 15 seconds.
	// Subject: `watermarks of worker 0`
	Watermarks = define("watermarks", Warning)
	// Final results wait for a partition whose event time has not moved for a minute: it is not
	// read, or it is idle and has an open window upstream of a `Regroup`.
	// Subject: `partition 3 of topic orders`
	// See: troubleshooting.md#final-results-come-late
	SlowPartition = define("slow-partition", Warning)
	// For a minute, the partition of an operator has been past a result that is due, but no later
	// record has reached the operator. `Config.CloseIdle` or `New` in place of `NewUnordered` would
	// send the result. Or the result waits because the operator's newest record is much older than
	// its input. Subject: `results of operator paid (main.go:31), task 0_3` See:
	// event-time.md#when-no-records-come
	Overdue = define("overdue", Info)
	// For a minute, a record that waits in another operator has kept results back by five windows or
	// TTLs, or by five minutes where there are none.
	// Subject: `results of operator totals (main.go:31), task 0_3`
	// See: troubleshooting.md#final-results-come-late
	HeldResults = define("held-results", Info)
)

// Commits.
var (
	// Five commits in a row have failed, or none has ended for long.
	// Subject: `worker 0`
	Commits = define("commits", Warning, "doctor")
	// A timer takes so long that the transaction times out.
	// Subject: `worker 0`
	SlowTimer = define("slow-timer", Warning)
	// The brokers have lost the end of a transaction, or may have lost it.
	// Subject: `transaction in totals/3, offset 912`, `transactions in totals/3`
	// See: requirements.md#lost-transaction-markers
	Marker = defineRisk("marker", Warning, "doctor")
)

// Records.
var (
	// An operator loses more than 1 % of its recent records, or a left join finds hardly any match.
	// One record that is `late`, `expired` or `ahead` is enough, except with an `OnDrop` for it or
	// with `NewUnordered`. So is one whose time was estimated, although that is not dropped.
	// Otherwise it takes at least ten records. The notice ends five minutes after the last drop, or
	// when the share has fallen to 0.5 %. The records are still missing from the results, and
	// `status` shows their total for a week. A batch job does not fail for records that an `OnDrop`
	// accepts, or that only find no match.
	// Subject: `operator totals (main.go:31), reason late`
	// See: errors.md#dropped-records
	Dropped = defineWrong("dropped", Warning)
	// Only with `NewUnordered`: the operator was idle, so kolk advanced its event time. An older
	// record, such as a refund among sales, then arrived and was dropped. Afterwards kolk keeps that
	// distance. Raise the grace period (allowed lateness) or `MaxIdle`. One record is enough for
	// this notice, unless an `OnDrop` accepts it. Many give `dropped` instead.
	// Subject: `late records of operator totals (main.go:31)`
	// See: event-time.md
	LateAfterNudge = defineWrong("late-after-nudge", Warning)
	// More than 1 % of the recent records of an operator fail, and the policy is `Skip` or
	// `DeadLetter`.
	// Subject: `operator price (main.go:20), reason skipped`
	// See: errors.md
	Skipped = defineWrong("skipped", Warning)
	// A record has moved the time of a partition into the future.
	// Subject: `event time of orders/3`
	// See: event-time.md#timestamps-from-the-future
	FutureTime = defineRisk("future-time", Warning)
	// The event time of an input is in January 1970, as if seconds were taken for milliseconds.
	// Subject: `unit of event time of orders/3`
	TimeUnit = defineRisk("time-unit", Info)
	// A record has come out of order, and has met what a later event had done: the state, a timer or
	// the TTL of its key, or a join. Either it was slower than the delay, or its topic is taken in
	// Kafka's order. An import of old records gives the notice too. It names the setting that would
	// have sorted the records, and ends five minutes after the last one.
	// Subject: `order of input orders/3`
	// See: alerts.md#kolkwrongresults
	OutOfOrder = defineWrong("out-of-order", Warning)
	// Equal keys do not meet, because they are in wrong partitions or have different bytes.
	// Subject: `topic orders`, `keys of topics orders and users`, `keys of operator track
	// (main.go:31), task 0_3`
	// See: keys.md
	Keys = defineWrong("keys", Warning)
	// A JSON key has a time outside UTC, so one moment may be several keys. The notice stays until the
	// next start.
	// Subject: `keys of store totals`
	// See: keys.md#times-in-keys
	KeyZone = defineRisk("key-zone", Info)
	// Records do not fit their Go type in names, encoding or precision. Or the schema of an output
	// has an encryption rule that kolk does not apply, which has the severity `info` and fires no
	// alert. The notice stays until the next start. `letter case` and `precision` fail no batch job.
	// Subject: `values of topic orders: names`, `values of topic cards: encryption in subject
	// cards-value`
	// See: formats.md
	Serde = defineWrong("serde", Warning)
	// One key has at least half of the records of a busy task. The notice is not logged, so the key
	// stays out of the log.
	// Subject: `task 0_3`
	// See: hot-keys.md
	HotKey = define("hot-key", Warning, "state", "top")
	// A topology of `NewUnordered` has a mistake that `Build` otherwise refuses, such as a sum of the
	// updates of a count. Every start has the notice.
	// Subject: `updates of operator total (main.go:31)`, `keys of operator track (main.go:31)`, `Init
	// of operator track (main.go:31)`
	// See: kafka-streams.md
	Mistake = defineRisk("mistake", Info)
	// `ToTable` or a compacted output gets the `Stream` of a table, which leaves out deletes. Every
	// start has the notice.
	// Subject: `deletes at operator by-mail (main.go:31)`
	// See: recipes.md#another-key-for-a-table
	LostDeletes = defineRisk("lost-deletes", Info)
	// A JSON record has Debezium's placeholder for an unchanged large column. The notice stays until
	// the next start.
	// Subject: `values of topic orders: placeholder`
	// See: cdc.md#set-up-the-connector
	Placeholder = defineRisk("placeholder", Info)
	// The state of one key may be split over tasks: a processor with stores gets inputs that are not
	// co-partitioned, or `Deduplicate` gets one id with different keys.
	// Subject: `inputs of processor track (main.go:31)`, `ids of operator seen (main.go:31)`
	// See: processors.md#state-and-partitions
	SplitState = defineRisk("split-state", Info)
	// Several tasks use the same processor, which has stores or an `Init`.
	// Subject: `tasks of processor track (main.go:31)`
	// See: processors.md#life-cycle
	SharedProcessor = defineRisk("shared-processor", Info)
	// A processor has written to the store of a table, which does not send such changes downstream.
	// Subject: `writes to store users`
	// See: processors.md#the-store-of-a-table
	TableWrite = defineRisk("table-write", Info)
	// A function has changed a shared value in place. Only `dev` and topologytest check this.
	// Subject: `branch at operator mask (main.go:31)`, `argument of operator log (main.go:31)`,
	// `results of operator items (main.go:31)`
	// See: transforming.md#pointers-maps-and-slices
	ChangedValue = defineRisk("changed-value", Info)
)

// Stores.
var (
	// A store has more than twice the entries that it was declared with. `status` compares the sum of
	// all tasks instead.
	// Subject: `store totals of task 0_3`, `global table rates`
	OverBound = define("over-bound", Warning)
	// An entry has more than half the size that its changelog takes.
	// Subject: `store carts of task 0_3`
	// See: operations.md#large-entries
	LargeEntry = define("large-entry", Warning)
	// Each record copies, checks or decodes a large aggregate. Large means 32 KiB on average, for
	// 1,000 records in a row.
	// Subject: `aggregates of store carts`
	// See: hot-keys.md#large-aggregates
	CostlyAggregates = define("costly-aggregates", Warning)
	// A store on disk was damaged, and is read from Kafka again. The notice stays until the next
	// start.
	// Subject: `local store of task 0_3`
	// See: operations.md#restores
	Damage = define("damage", Warning)
	// The state directory may have the last copy of state whose changelog is gone.
	// Subject: `stores that were set aside`
	// See: recovery.md
	SetAside = define("set-aside", Warning)
	// The brokers have lost records or commits, or compaction has removed rows that a join may have
	// needed. The notice ends after five minutes.
	// Subject: `input orders/3, offset 912`, `changelog <topic>/3, offset 912`, `global table rates,
	// rates/0, offset 912`, `commit of orders/3, offset 912`, `rows of prices/3`
	// See: recovery.md
	DataLoss = defineWrong("data-loss", Warning)
	// `Config.AllowMovedOffsets` has accepted a gap in the state within the last seven days.
	// Subject: `state from orders: <gap>`
	// See: recovery.md
	AcceptedGap = defineRisk("accepted-gap", Warning)
	// A table may keep deleted rows, because its task has lagged for longer than the input keeps
	// tombstones. The notice ends when kolk has deleted them, or else after seven days.
	// Subject: `deletes of plans/3`
	// See: sources.md#missed-tombstones
	MissedDeletes = defineRisk("missed-deletes", Info)
	// Under at-least-once, a crash can leave a row of a joined or aggregated table in its former
	// group. Every start has the notice.
	// Subject: `groups of store totals`
	// See: guarantees.md#at-least-once
	StaleGroups = defineRisk("stale-groups", Info)
	// An aggregation of a grouped table uses the TTL of the rows, which is longer than its own.
	// Subject: `TTL of store totals`
	// See: rankings.md#a-grouped-table-with-a-ttl
	RaisedTTL = define("raised-ttl", Info)
)

// Changed topologies.
var (
	// A store or a repartition topic is new in a running application, so it lacks earlier records.
	// Subject: `store totals`, `topic <name>`
	// See: changing.md
	NewState = defineRisk("new-state", Warning)
	// An aggregate was added to a table that had rows, so it lacks them. Every start has the notice,
	// until the store is recomputed or those rows have expired.
	// Subject: `rows of store totals`
	// See: changing.md#aggregates-of-a-table
	MissingRows = defineRisk("missing-rows", Info)
	// The count of a grouped table has gone below zero in the last five minutes.
	// Subject: `counts of store totals`
	// See: changing.md#aggregates-of-a-table
	NegativeCount = defineWrong("negative-count", Warning)
	// The topology no longer has a store whose changelog exists.
	// Subject: `store totals`
	// See: changing.md
	RemovedStore = define("removed-store", Warning)
	// Stored rows have another format or other members than this build writes.
	// Subject: `format of store totals`, `JSON type of store totals`
	// See: changing.md
	ChangedFormat = defineRisk("changed-format", Warning)
	// The JSON types of the stores cannot be recorded, so a changed type is not refused.
	// Subject: `topic <name>`
	// See: security.md
	UnrecordedTypes = define("unrecorded-types", Warning)
)

// Topics.
var (
	// The topic of a global table is not compacted. `plan` and `doctor` also name internal topics
	// that differ from what kolk would create.
	// Subject: `global table rates`, `topic <name>`
	TopicSettings = defineRisk("topic-settings", Warning)
	// A global table has lost access to its topic. It serves the rows that it has, and catches up when
	// it may read again.
	// Subject: `updates of global table rates`
	// See: joins.md#global-tables
	DeniedTopic = define("denied-topic", Info)
	// Another application may use the name of an internal topic. Only `plan` and `doctor` look for
	// that.
	// Subject: `topic <name>`
	SharedName = defineRisk("shared-name", Warning)
	// Another kolk application runs, reads one of the inputs, and writes the same output. A new
	// application refuses to start instead. Usually only one instance has the notice, so look for it
	// with `status`. A new output may take ten minutes to be seen. kolk needs DESCRIBE on the other
	// group, its inputs and its internal topics, and READ on its control topic to see that it is
	// retired. It does not see an application that has not committed since its restore or whose
	// offsets have expired, topics of `ToEach`, dead letter topics, or other producers. The versions
	// of a dual run do not count.
	// Subject: `second writer shop2`
	// See: changing.md#a-second-writer
	SecondWriter = defineWrong("second-writer", Critical)
	// At a first start: such an application has stopped, and still has offsets. The notice stays for
	// an hour. At any time: such an application is paused.
	// Subject: `former writer shop2`, `paused writer shop2`
	// See: changing.md#a-second-writer
	FormerWriter = defineRisk("former-writer", Warning)
	// Another kolk application has the same output, probably on purpose. The two share no input, or
	// both had run before kolk first recorded their outputs.
	// Subject: `other writer billing`, `former writer billing`
	// See: changing.md#a-second-writer
	SharedOutput = define("shared-output", Info)
	// kolk cannot raise a changelog's limit of age, or may not delete records that it no longer
	// needs.
	// Subject: `changelog <topic>`, `expired records of changelogs`,
	// `processed records of repartition topics`
	Retention = define("retention", Warning)
	// The brokers ignore `min.compaction.lag.ms`, so a restored versioned store may lack old versions.
	// Or, except with `NewUnordered`, compaction can remove rows of a joined table that old records
	// need; if it does, `data-loss` follows. Every start has the notice.
	// Subject: `compaction of <topic>`
	// See: requirements.md#hosted-and-kafka-compatible-brokers
	LostVersions = defineRisk("lost-versions", Info)
	// An output topic has got more partitions, so a key may be in two.
	// Subject: `output totals`
	GrownOutput = defineRisk("grown-output", Warning)
	// A result was older than the retention of its topic, and no transaction has protected it, as
	// under at-least-once. The notice stays until the next start.
	// Subject: `retention of output totals`
	// See: operations.md#old-records
	ExpiredOutput = defineRisk("expired-output", Info)
	// No topic matches a pattern, or a matching topic is not read.
	// Subject: `pattern <name>`, `input orders-eu`
	// See: sources.md
	Pattern = defineRisk("pattern", Warning)
)

// Instances.
var (
	// A standby or a warm-up does not catch up, or has deleted its stores because the disk is nearly
	// full. It tries again within ten minutes. A task whose warm-up has failed still moves, and
	// pauses for its restore.
	// Subject: `standby of task 0_3`
	// See: scaling.md#standbys
	Standby = define("standby", Warning)
	// This instance has wrongly declared another one dead. Until it restarts, its standbys wait for
	// the session timeout.
	// Subject: `failover`
	// See: scaling.md#failover
	FalseFailover = define("false-failover", Info)
	// The memory limit of the container is too small for the tasks, or for `Config.Memory`. The
	// estimate leaves out your own code, and rows that are only in memory.
	// Subject: `memory of the container`
	// See: operations.md#containers
	MemoryLimit = define("memory-limit", Warning)
	// GOMEMLIMIT raises the default of `Memory` or `Workers` above its share of the container.
	// Subject: `GOMEMLIMIT`
	// See: operations.md#containers
	RaisedDefaults = define("raised-defaults", Info)
	// The process uses 80 % of the open files, memory mappings or disk space that it can have.
	// Subject: `open files`, `memory mappings`, `disk space`
	// See: operations.md#limits-of-the-system
	SystemLimit = define("system-limit", Warning)
	// Queries fail, because the group does not know the address of an instance.
	// Subject: `instance 5d0c7a`
	// See: queries.md#several-instances
	NoAddress = define("no-address", Warning)
	// The instance cannot look for a pause or acknowledge one.
	// Subject: `topic shop-control-topic`, `acknowledgement of the pause`
	// See: which-tool.md#pause
	Pause = define("pause", Warning)
	// A SQL sink waits for its group, its database or a record.
	// Subject: `sink <name>`, `sink <name>: database`, `sink <name>: totals/3`
	// See: sql-sink.md
	Sink = define("sink", Warning)
	// The table of a SQL sink may lack rows, have some twice, or keep deleted ones.
	// Subject: `sink <name>: rival`, `sink <name>: databases`, `sink <name>: attached twice`,
	// `sink <name>: transactions`, `sink <name>: journal`, `sink <name>: deletes of totals/3`,
	// `sink <name>: tables`
	// See: sql-sink.md#when-rows-may-be-wrong
	SinkRows = defineRisk("sink-rows", Critical)
	// A SQL sink merges keys, could not take a tombstone, has found its table empty, or shares its
	// name with another statement.
	// Subject: `sink <name>: merged keys`, `sink <name>: tombstones`, `sink <name>: emptied`,
	// `sink <name>: statements`
	// See: sql-sink.md#what-to-check
	SinkTable = defineRisk("sink-table", Info)
)
