package verbs

const aboutState = `Reads, verifies and corrects the entries of stores. The guide is docs/state.md.

The commands find the instances through the consumer group, or take --instance. Times are RFC 3339,
or milliseconds since 1970.

Do not write to a changelog yourself: a running task does not read it, and nothing goes downstream.`

const aboutChangelogReads = "" +
	`If no instance responds, or with --changelog, the application's own binary reads the whole changelog
instead. That also shows the stores of joins, deduplications and suppressions, and entries that the
serdes cannot decode.`

const aboutStateGet = "" +
	`Prints the entry of a key, or all its windows, sessions, elements or timers. It exits with 3 if the
key has no entry.

--from and --to select the windows that start between these times, or the sessions that overlap
them. For a versioned store, it prints the newest version, or that of --at.

` + aboutChangelogReads

const aboutStateScan = `Prints the entries of a store, and as CSV or JSON one on each line. It reads each partition at a
different moment. For a consistent export, use "savepoint inspect --rows".

In a key-value store or global table, select keys with --prefix, or with --from and --to. For
windows, --from and --to are times of their starts, and for sessions times of their ends. Maps,
lists, timers and versioned stores have no selection, and only the newest versions are printed.

` + aboutChangelogReads

const aboutStateTop = `Prints the hottest keys, and the largest entries and keys. A key is shown as "state get" takes
it, unless it is cut and ends with "…". There are three kinds of lines:

  hot    a key with many records, and its share of its task's records in the last two minutes
  large  a single large entry
  total  the sum of a key's rows, as in lists, windows and joins; in JSON, "large_keys"

Only running instances know the hot keys, so they need --listen and --url, and the command needs
their token in KOLK_HTTP_TOKEN. With --instance, you see only the hot keys of that instance.

By default, the sizes are estimates of the running instances, for rows that were written since the
task opened. --changelog counts all live rows exactly, and the history of versioned stores. It reads
the changelog, and sorts it in TMPDIR.`

const aboutStateSet = `Replaces the whole value of a key, so fields that you leave out become zero. The entry keeps its
event time. The application must run without a pause, and KOLK_HTTP_WRITE_TOKEN must be set here and
in the instances.

One transaction writes the entry, its updates downstream and a record in the journal. If a function
of the same task fails, it is rolled back. Downstream of a repartition topic, the error policy
applies. The command succeeds only after the commit, and waits up to --wait for rebalances to pass.

To write only if the key has not changed since the dry run, use the command with --expect that the
dry run prints. After an interruption, run the command again. It writes nothing if the key has the
value already. If a second write could undo newer records, it exits with 3, and prints the command
that confirms the write. "--expect any" turns that check off.

Which entry:
  For a window or session, give its start with --window. It must exist. In a versioned store, the
  newest version is replaced. A new key goes where the input's partitioner puts it, with the event
  time of its task. A store with a TTL refuses it if it would expire at once.

  Give --partition if the key is in several partitions, or if the topology does not tell where a new
  key belongs. Without it, the command looks in all partitions, so all tasks must respond.

Downstream:
  Outputs, filters, maps, joins of tables and aggregates follow a table, as after any update. Stream
  and Changes send one more event, with the entry's time. A join with a stream uses the new row only
  for later records. The store of a processor sends nothing.

  Final sends the corrected value if the window is still open, and Suppress even if it is closed.
  The rankings and distinct counts of Regroup follow in all retained windows, but downstream of
  Throttle or Suppress only in open ones.

The command refuses the internal stores of operators, maps, lists, timers, rankings, minima, maxima,
and distinct counts that can still change. Erase the key, or correct the table upstream. Global
tables and tables with SourceIsChangelog change only through their topics.`

const aboutStateErase = "" +
	`Deletes a key from the stores of one operator, with its windows, sessions, versions, elements and
timers, and lists where its data remains. Tables send deletes downstream. It has the same needs as
"state set". After a failure, run it again. docs/state.md has the other steps of an erasure.

"state erase --all-stores KEY" erases the key from all stores, from upstream to downstream, with one
transaction for each store and partition. Before each store, it waits up to --wait for the records
in flight to it. Stores in --except still get the deletes of tables upstream. It reads the whole
changelog of each windowed store, to count the expired windows that remain there.

If a store refuses, the others are still erased, and the exit code is 3. Global tables, joins of
streams, Deduplicate and stores with another key type are listed as "Not searched". That changes the
exit code only if no store was searched.

Afterwards, check "status": a SQL sink without the right key columns waits at the deletes. Under
at-least-once, a crash can leave an erase half done.

An output can have a row that an earlier build has sent, and that a filter or a join now leaves out.
So the command reads the outputs downstream of these operators in full, and sends such a delete only
to those that have the key. If it cannot read one, it sends none there, and exits with 4. Groups and
the results of foreign-key joins have other keys, and get such deletes unchecked. The old row stays
if the table no longer has the key, if the filter feeds ToEach or a join whose updates become a
stream, or if it may be the row of another table that writes the same topic.

The key stays erased through a backfill, a restore, a cut-over and a reset, or that command refuses.
A restore may refuse a savepoint from before the erasure, so create a new one.

What is erased:
  - For a ranking, a distinct count, Min or Max, give its own key, without a slot. To take a row out
    of another key's ranking or aggregate, erase it in the table upstream. The next row then takes
    its rank in all retained windows, but final results are not sent again. The ranking of a stream
    keeps a value until it expires, or until you erase the ranking's own key.
  - Sequence, InOrder, WaitFor and JoinTableWithin lose their waiting records, which are not sent.
  - For Throttle and Suppress, erase the key upstream first. Its waiting delete is then sent at once.
  - For Deduplicate, give an id in place of the key.
  - In an aggregate of a grouped table with a TTL, the group's rows do not count until they change.
  - A versioned store keeps the key, with deletes as its versions.

What is refused, with exit code 3 and before any task has written:
  - A join of two streams, and LookUpAsync. Wait until the window or the call has ended.
  - Foreign-key joins, and tables that kolk stores for a join. Erase the key upstream.
  - Top or Last with HotKeys. Deploy it without HotKeys first.
  - A key with over 100,000 rows or 64 MiB in one task. Erase single windows, or let them expire.
  - A store that takes over 25 s to search. Try again when it is smaller.
  - A group that still has rows, in an aggregate of a grouped table without a TTL. Delete its rows
    upstream first. A group counts as empty if its aggregate is zero, or an empty map or slice, even
    if its rows only cancel out. If yours is not zero after its last row, give --rows-gone.`

const aboutStateJournal = "" +
	`Lists the corrections that were made. The journal is in the topic APPLICATION-control-topic. It has
the input offsets of each correction and a salted hash of its key, but no values. An erase from all
stores also lists the stores that had no row of the key, without a partition.

Savepoints and restores carry the journal, and "reset" keeps its erasures. The first correction
creates the topic, so instances need READ and WRITE on it, and the ACLs with which they create
changelogs.`

const aboutStateVerify = "" +
	`Compares the stores in --state-dir with their changelogs. It checks the checkpoint from which a
start would resume, and leaves out expired windows and stores in memory. It neither locks nor
changes the directory, so the instance may be running, stopped or killed.

The exit code is 0 if they are equal, and 3 if keys differ or files are damaged. Then stop the
instance, run the printed mv, and start it. If the local value is the correct one, use "state set"
instead. Exit code 4 means that it cannot tell, usually because the checkpoint is old, and
compaction has removed the values of its time.

It sorts one task at a time in TMPDIR, which should be a disk with three times the task's size. In a
container, leave room for this second process. It stays within a --memory of 128 MiB or more, apart
from mapped files.`
