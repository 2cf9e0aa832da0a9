package verbs

const aboutSavepointCreate = "" +
	`Copies the offsets, event times and state of the application to DIR. It copies the changelogs while
the application runs, and pauses it only for the last changes. The guide is docs/savepoints.md.

Before the pause, it waits up to --wait for tasks that restore or have no instance, while the others
keep running. Without --max-pause, tasks have two minutes to stop. If the command is killed, the
pause ends after 15 s. The copy of one partition must take less than its topic's
delete.retention.ms.

Under at-least-once, stop all instances first, and make sure that they stop cleanly. kolk cannot
detect a crash here, and records would count twice after a restore.

The files are not encrypted, and only their owner can read them. They include the journal of
corrections, and old values that are not compacted yet. Once a key has been erased, the command
compacts its copies of the changelogs after the pause, so that they lack the erased values.

The command exits with 3 if this build could not restore the savepoint that it has written, as early
in a deploy that adds a Repartition. Create another one when all tasks have committed. It refuses a
retired version, unless you give --retired.

Once such a deploy has begun, create savepoints with the new build. Until all new tasks have
committed, the old build takes the moved stores for removed ones, and leaves them out without a
warning.`

const aboutSavepointInspect = "" +
	`Checks the files of a savepoint, and prints its topics and offsets. It needs no broker, and exits
with 3 if the savepoint is damaged or incomplete. The checksums do not protect against tampering.

With --rows, it prints the rows of one store as JSON Lines, which can include expired windows.
"savepoint restore --help" describes the format.`

const aboutRestore = `Fills the empty topics of an application from a savepoint or from rows. --application names the
application to fill. It resumes at the saved offsets, and sends all results since then again.
State that reads an input directly gets as many partitions as that input has now, which must be a
multiple of the saved count. State downstream of a repartition topic gets the count of that topic.
The guide is docs/savepoints.md.

Your own topics must exist, and a schema registry must have the same subjects and ids as before. The
command reads every row before its first write, so a dry run finds damage and failing conversions.
A refusal exits with 3, and changes nothing. No instance, reset or second restore can start while it
writes. After an interruption, run the same command again. It needs the application's ACLs, and for
a second attempt also DELETE on the changelogs.

Where the inputs resume:
  Saved offsets are invalid in a recreated topic, and on another cluster. An empty topic is then
  read from its beginning. For any other, name the first record that the state does not include:

  --from events=earliest              its first record; "latest" is its end
  --from events=2026-03-01T18:00:00Z  the first record of this time or later
  --from events=saved                 the saved offsets, if a mirror has kept them
  --from events/3@2177                this offset, in one partition
  --from latest                       all inputs without valid offsets, except that a table which
                                      gets no rows is read in full

  Global tables and tables with SourceIsChangelog have their rows in your topics. A restore fills
  such a topic if it is new and empty. Otherwise a global table has today's rows. Records that wait
  in the repartition topics of an ordered topology keep their order, and are sorted in TMPDIR. The
  build that restores may have another constructor.

  Do not replay dead letters from after the savepoint, because their records are read again. Under a
  new name, "dlq replay" holds them back only after --retire, or a reset that knew their topic.

  A failover with --from loses the records that were unread at the savepoint in a topic that the
  topology both writes and reads.

Erased keys:
  A key that was erased after the savepoint is left out. If other state may depend on that key, or
  the inputs would bring it back, the command refuses: use a later savepoint, or "backfill --start
  DIR". Look erased keys up afterwards, because a record that is dated after the erasure can bring
  one back. A "state set" from after the savepoint is undone.

  The restored application gets the journal of corrections. It comes from the savepoint, and from
  the control topics of the savepoint's application and of those that have retired it. That needs
  READ on these topics. If the cluster has no such topic, the command says up to when it knows the
  erasures, and restores the savepoint as it is.

With --replace:
  The command first deletes the application's offsets and state, and needs the ACLs of "reset" too.
  All checks come before that, but only --execute can check the CREATE ACL. While instances run, a
  dry run prints the plan and exits with 3. In JSON, plan.must_stop lists them.

  Outputs, the offsets of SQL sinks and a pause stay. All dead letters become "before-reset", so
  "dlq replay" holds them back. Settings that you gave internal topics by hand are lost. Remove the
  entries of Config.SkipRecords that name repartition topics, and delete the state directories.

  If the reset needs --delete or --keep, run "reset", and then restore without --replace. Check the
  restore first, with a dry run under an unused name. It is then safe to accept the reset's losses.

With --retire:
  The savepoint's application stays paused for good, even after a restart. The new one sends the
  results since the savepoint again. To repeat none, pause or stop the old one before you create the
  savepoint. If the topology reads one of its own outputs, the command insists on that.

  Both names must be in one cluster, and the command needs the write ACLs of both. You may start the
  new application early, because it is paused until the old one is retired. After an interruption,
  run the command again. To continue without the retirement, run "resume" for each paused name.

With more partitions:
  Each old partition is split into new ones, which take over its event time. The rows of built-in
  operators go to the partition of their key, and those of Deduplicate to all the new ones.

  A processor's store moves by key if it has the keys of its records. If it has few rows, confirm
  that with --by-key. Other stores of processors need cli.PlaceByKey. Stores downstream of
  PartitionedBy or RepartitionBy, and keys in another serialized form, need cli.PlaceRows.

With --rows:
  Each line of the file is a JSON object with these members:

  key, value  as in queries; the last line of a key wins, and the value null deletes it
  start, end  the bounds of a window or session
  time        the row's event time, which a store with a TTL requires; the default is the start
              of the window, the end of the session, or 1970
  bytes       the whole value in base64, if its JSON lacks a part, such as unknown Protobuf fields

  If you edit a value, its bytes are ignored. So load a file with the same messages and schema
  registry that exported it. The file replaces all rows of the store, and nothing is sent
  downstream. Without DIR there is no saved event time, so each loaded window sends its final
  result.

  You cannot load buffers, deduplications, maps, lists, timers, rankings, distinct counts, minima,
  maxima, or the left table of a foreign-key join.

With --convert:
  Keys, sequences, unmatched records of outer joins, and the left table of a foreign-key join cannot
  be converted. Rankings must keep their scores, and TableTop and WindowTableTop need the store
  NAME-index converted too. Min, Max and CountDistinct may change only their serde. So may the kept
  side of a left or outer join of streams, while unmatched records wait. The command checks this,
  which takes some memory for each row.`

const aboutCatchUp = `Processes the records from before the inputs got more partitions, and stops. Those records were
placed by the old partition count, so they would miss their state once it has moved.

Stop all instances first, and wait until all producers use the new count. The command then runs an
instance in this process, with the old counts. Afterwards, create a savepoint and restore it. The
guide is docs/rescaling.md.

It needs the application's settings, and disk space for all tasks. If it exits with 3 because
records are left, run it again. After a kill, first wait for the session timeout.

Except with NewUnordered, it advances all connected inputs to one event time, so it may process
newer records too. It does not wait for records that are still on their way to Kafka, so those can
come out of order afterwards. Run it when your producers keep up.

It refuses unread records that were written for a count that is not a multiple of the old one. The
restore may still need a catch-up after this one, if the added partitions stopped a task while it
sent due results. Then only an earlier savepoint or a reset helps.`
