package reconcile

// This file is the table of doubts. A new kind needs a case in kinds_test.go. Then
// `go test -tags scenarios ./internal/tools/reconcile -update` writes docs/reconcile-reasons.md,
// with a heading for each group.

const (
	useSavepoint = "give --start a later savepoint"
	useOrdered   = "`New` in place of `NewUnordered`"
	useBatch     = "a batch job"
	useStart     = "`--start` with a later savepoint"
)

// The log lacks something that the application has seen or done.
var (
	truncatedInput = define(kind{name: "truncated_input", in: withLog,
		text:   "retention has removed records of <topic>",
		remedy: useSavepoint,
		help:   "for windows, the printed `--since`"})
	compactedInput = define(kind{name: "compacted_input", in: withLog,
		text:   "compaction may have removed records of <topic>",
		remedy: useSavepoint,
		help:   "except with `NewUnordered`, the printed `--since`"})
	laterStart = define(kind{name: "later_start", in: withLog,
		text:   "the application may not have begun at the first record of <topic>",
		remedy: useSavepoint})
	movedOffsets = define(kind{name: "moved_offsets", in: withLog,
		text: "another program has set the offsets of <topic>",
		help: useStart})
	resetSinceStart = define(kind{name: "reset_since_start", in: withLog,
		text:   "the application was reset after the savepoint",
		remedy: "leave out --start, or give a later one"})
	backfilledSinceStart = define(kind{name: "backfilled_since_start", in: withLog,
		text:   "a backfill since the savepoint may have corrected results from before it",
		remedy: "give --start a savepoint from after the backfill"})
	restored = define(kind{name: "restored", in: withLog,
		text:   "`savepoint restore` or `dualrun start` has set the application's offsets and state",
		remedy: "give --start a savepoint from after that"})
	addedStore = define(kind{name: "added_store", in: withLog,
		text:   "store <store> was added later, or offsets were moved",
		remedy: useSavepoint})
	addedRepartition = define(kind{name: "added_repartition", in: withLog,
		text:   "repartition <name> was added later, or offsets were moved",
		remedy: useSavepoint})
	otherFormat = define(kind{name: "other_format", in: withLog,
		text:   "store <store> has another format",
		remedy: "use the build that the application runs"})
	corrected = define(kind{name: "corrected", in: withLog | withFile,
		text:   "`state <command>` has changed a row of <store> at <time>",
		remedy: useSavepoint})
	skippedFailure = define(kind{name: "skipped_failure", in: withLog,
		text: "<record> fails at <node>: the application has skipped it, or was another build then",
		help: useStart})
	skippedInside = define(kind{name: "skipped_inside", in: withLog,
		text: "the application skips <record>, which the input does not show",
		help: useStart})
	replayedInput = define(kind{name: "replayed_input", in: withLog, isOfLetters: true,
		text:   "<topic> has replayed dead letters that cannot be matched with their originals",
		remedy: useSavepoint})
	replayedInside = define(kind{name: "replayed_inside", in: withLog, isOfLetters: true,
		text:   "dead letters of <node> may have been replayed, which the input does not show",
		remedy: "see `dlq list`"})
	otherLetters = define(kind{name: "other_letters", in: withLog, isOfLetters: true,
		text:   "the application has sent other dead letters at <node> than the recomputation",
		remedy: "see `dlq list`"})
	moreLosses = define(kind{name: "more_losses", in: withLog, needsDisorder: true,
		text: "in the tasks of <node>, the application has <lost more> than the recomputation; a producer or a " +
			"global table may have lagged",
		remedy: useSavepoint})
	laterStreamTime = define(kind{name: "later_stream_time", in: withLog,
		text: "the application's stream time at <node> is later than the input explains",
		help: useStart})
	earlyRows = define(kind{name: "early_rows", in: withLog,
		text: "a cut-over may have made <node> send its rows early",
		help: useBatch})
	repeated = define(kind{name: "repeated", in: withLog | withVersion,
		text: "under at-least-once, a crash makes records count twice",
		help: "exactly-once"})
	unchangedRows = define(kind{name: "unchanged_rows", in: withLog | withVersion,
		text: "<node> sends the first update of each row after a restart, even if it changes nothing",
		help: "`--store`"})
	uncommitted = define(kind{name: "uncommitted", in: withLog,
		text: "under at-least-once, the application may have crashed before it committed the input of these results",
		help: "a run to the end of the input"})
)

// The order of records is not known.
var (
	openOrder = define(kind{name: "open_order", in: withLog | withVersion,
		text: "<node> depends on an order of records that is not promised: <next step>",
		help: "see [Order](#order)"})
	pastGrace = define(kind{name: "past_grace", in: withLog | withVersion, needsDisorder: true,
		text: "records came later than the grace of <node>; whether they count depends on the speed of other partitions",
		help: useBatch})
	mixedUpdates = define(kind{name: "mixed_updates", in: allKeys | withVersion, needsDisorder: true,
		text: "which updates of a table it gets depends on timing",
		help: "`--table`, unless last values depend on `Change.Old`"})
	emptyGroups = define(kind{name: "empty_groups", in: withLog | withVersion, needsDisorder: true,
		text: "<node> keeps the groups that have become empty, and timing decides which there are",
		help: useBatch})
	changedBack = define(kind{name: "changed_back", in: withLog | withVersion, needsDisorder: true,
		text: "timing decides which rows change for a moment, so one may have gone back to the value from before " +
			"the start",
		help: "`--store`"})
)

// Results depend on the wall clock, or on commits.
var (
	updatesByCommit = define(kind{name: "updates_by_commit", in: withLog | withVersion,
		text: "the updates that reach <node> depend on the moments of commits",
		help: useBatch})
	expiryByCommit = define(kind{name: "expiry_by_commit", in: withLog | withVersion,
		text: "when rows of <node> expire depends on the moments of commits",
		help: useBatch})
	expiryByNudge = define(kind{name: "expiry_by_nudge", in: withLog | withVersion,
		text: "the log does not say when <node> deleted its expired rows",
		help: useBatch})
	globalTable = define(kind{name: "global_table", in: withLog | withVersion,
		text: "the log does not say when <node> saw the rows of the global table <topic>",
		help: "a `Table`"})
	wallTimer = define(kind{name: "wall_timer", in: withLog | withVersion,
		text: "<node> may have a timer of the wall clock",
		help: useBatch})
	droppedAhead = define(kind{name: "dropped_ahead", in: withLog | withVersion,
		text: "records of <topic> with future timestamps may have been dropped by MaxAhead",
		help: useStart})
	closedIdle = define(kind{name: "closed_idle", in: withLog | withVersion,
		text: "CloseIdle has moved the time of <node> by the wall clock",
		help: useBatch})
	pastAllInput = define(kind{name: "past_all_input", in: withLog | withVersion,
		text: "the clock of <node> may have gone past all input, perhaps by CloseIdle in an earlier run",
		help: useBatch})
	nudgedClock = define(kind{name: "nudged_clock", in: withLog | withVersion, needsDisorder: true,
		text: "the clock of <node> may have gone on without a record, and the log does not say when",
		help: useOrdered})
)

// An output topic has more or fewer records than this run has sent.
var (
	truncatedOutput = define(kind{name: "truncated_output", in: withLog | withFile,
		text:   "retention has removed records of <topic>",
		remedy: "give a later --since or --start"})
	compactedOutput = define(kind{name: "compacted_output", in: withLog | withFile,
		text: "compaction may have removed records of <topic>",
		help: "`--store`"})
	scattered = define(kind{name: "scattered", in: withLog | withFile,
		text: "keys are in several partitions of the topic, so their last record is not known",
		help: "`--store`"})
	stale = define(kind{name: "stale", in: withLog | withFile,
		text: "the topic has rows from before the reset that the application has not sent again",
		help: useStart})
	earlierRun = define(kind{name: "earlier_run", in: withLog | withFile | withVersion,
		text: "the topic may have results from before a reset, and it is not known which they are",
		help: useStart})
	resent = define(kind{name: "resent", in: withLog,
		text: "results are repeated, perhaps by `dualrun cutover --resend` or by `resume` of a retired name",
		help: useStart})
	takenOver = define(kind{name: "taken_over", in: withLog,
		text: "<application> has taken the topic over, and may have written it",
		help: "`--application` with that name"})
	sharedOutput = define(kind{name: "shared_output", in: withLog | withVersion,
		text: "SharedOutputs says that other applications write the topic too",
		help: "`--store`"})
	chosenOutput = define(kind{name: "chosen_output", in: allKeys,
		text: "records choose the topic, so it is not known whether others write it too",
		help: "`--store`"})
)

// The application is not at rest.
var (
	backlogInside = define(kind{name: "backlog_inside", in: withLog | withFile,
		text:   "the application has not read <topic> to its end",
		remedy: "let it run"})
	midStep = define(kind{name: "mid_step", in: withLog | withFile,
		text:   "a task of <topic> was still firing due windows or timers",
		remedy: "try again"})
	callsInFlight = define(kind{name: "calls_in_flight", in: withLog | withFile,
		text:   "a task of <topic> had calls in flight",
		remedy: "try again"})
	ranksInFlight = define(kind{name: "ranks_in_flight", in: withLog, needsDisorder: true,
		text:   "records that were on their way to <node> may have written other ranks",
		remedy: "pause the application, or give --end a savepoint"})
)

// Results were not compared.
var (
	movedRows = define(kind{name: "moved_rows", in: withLog,
		text:   "<number> rows are left out: the application changed them meanwhile, and timing decides how",
		remedy: "to compare them too, pause it, or give --end a savepoint"})
	unreadPeriod = define(kind{name: "unread_period", in: allKeys,
		text:   "the application has not read all input of the period",
		remedy: "<let it run>, or give an earlier --until"})
	splitKey = define(kind{name: "split_key", in: withLog,
		text: "<topic> has the key <key> in the partitions <number> and <number>, perhaps because partitions were " +
			"added; <node> sees each part alone, and so does the recomputation",
		remedy: "compare with --file, or give --start a savepoint from after the change"})
	tooManyEvents = define(kind{name: "too_many_events", in: withLog,
		text:   "events are left out: those of one key and time do not fit into memory",
		remedy: "raise --memory"})
	unfitTarget = define(kind{name: "unfit_target", in: allKeys,
		text: "it is left out: <reason>",
		help: "see [What is left out](#what-is-left-out)"})
	noRows = define(kind{name: "no_rows", in: allKeys | withFile,
		text: "no row could be compared",
		help: "another period, store or topic"})
)

// The file may not have the same results.
var (
	openWindows = define(kind{name: "open_windows", in: withFile,
		text:   "windows of the period are still open in some task",
		remedy: "wait, or give an earlier --until"})
	notAtRest = define(kind{name: "not_at_rest", in: withFile,
		text:   "the application is not at rest at the end of its input",
		remedy: "give --end a savepoint, and let the batch job stop at its offsets"})
	absentFinals = define(kind{name: "absent_finals", in: withFile,
		text: "results that are absent may be of windows or sessions that are still open",
		help: "columns for `start` and `end`"})
	expiredWindows = define(kind{name: "expired_windows", in: withFile,
		text:   "windows of the file have expired in the store",
		remedy: "give --topic with the final results, or a later --since"})
	duplicateLines = define(kind{name: "duplicate_lines", in: withFile,
		text:   "the file has several rows for one key and window",
		remedy: "keep one of each"})
	totalLine = define(kind{name: "total_line", in: withFile,
		text:   "a row of the file has no key, or seems to be a total",
		remedy: "remove it"})
	noZone = define(kind{name: "no_zone", in: withFile,
		text:   "the times of the file have no zone, and were taken as UTC",
		remedy: "give --zone UTC, or their zone"})
	noCommonRow = define(kind{name: "no_common_row", in: withFile,
		text:   "no row of the file has the key and the window of a row of the application",
		remedy: "check the columns"})
)

// Two versions may have read different records.
var (
	thinnedForOne = define(kind{name: "thinned_for_one", in: withVersion,
		text: "compaction may have removed records of <topic> that only one version has read",
		help: "a dual run from a savepoint"})
	thinnedRowsForOne = define(kind{name: "thinned_rows_for_one", in: withVersion,
		text: "compaction may have removed rows of <topic> that only one version has seen at <node>",
		help: "a dual run from a savepoint"})
	moreLossesInOne = define(kind{name: "more_losses_in_one", in: withVersion, needsDisorder: true,
		text: "in the tasks of <node>, one version has <lost more> than the recomputation; a producer or a global " +
			"table may have lagged",
		help: "a dual run from a savepoint"})
	copyByTiming = define(kind{name: "copy_by_timing", in: withVersion,
		text: "each version reads its own copy of <topic>, whose records may depend on timing",
		help: "`Repartition` in place of the topic"})
	copyByOrder = define(kind{name: "copy_by_order", in: withVersion,
		text: "each version reads its own copy of <topic>, whose order may matter to <node>",
		help: "`Repartition` in place of the topic"})
	unknownTiming = define(kind{name: "unknown_timing", in: withVersion,
		text: "it is not known whether results depend on timing: <error>",
		help: "what the error says"})
)
