package verbs

const aboutDualrun = `Runs this build beside the application, compares them, and cuts over: a blue-green deployment.
--application names the old version. With the label v2, the new version of shop is shop-dualrun-v2,
and keeps that name. The commands need cli.Service.NoSideEffects. The guide is docs/dual-run.md.

The new version needs READ on its own group, and ACLs for the prefix "shop-" cover the rest. With
exact ACLs, grant all that "topics --application shop-dualrun-v2" prints, including the optional
ones. These commands need the write ACLs of both versions. During a rollback, the old version
creates and writes shop-TOPIC-trial-topic.

All other commands act on one version:
  - Run "state set" and "state erase" for both. A cut-over refuses while the version that takes
    over has an erased key, and lists the other corrections that it may lack.
  - Replay dead letters before the start. Afterwards they count as risky, because the other version
    may count the record twice, or miss it.
  - After a "reset" of the new version, run "dualrun start" before it runs again.
  - On another cluster, restore a savepoint under a name without -dualrun-. If the topology reads a
    topic that it writes, create that savepoint while the topic has no lag.`

const aboutDualrunStart = "" +
	`Gives the new version a copy of the state, and outputs of its own. The copy goes through a savepoint
in TMPDIR, which --wait and --max-pause limit as in "savepoint create". Under at-least-once, stop
the old version for it.

With --from, the new version begins without state, and reads the inputs that you do not name in
full. A table that is loaded first then begins with today's rows. The command refuses what "reset"
refuses, with the same flags to accept it: state that would lack records, and erased keys that could
come back. A savepoint is refused if retention has deleted input since.

Until the cut-over, outputs, topics of ToEach and dead letters go to
shop-dualrun-v2-TOPIC-trial-topic, with the partitions and retention of the real topic. With
AutoRegister, a schema that your subject lacks goes to SUBJECT-shop-dualrun-v2. An attached SQL sink
writes nothing, but the rest of Service.Setup runs as usual.

If the topology writes a topic and reads it again, the new version reads its own copy, even after
the cut-over. So it never sees the records of other producers there. Confirm with --sole-writer that
there are none.

A program without package cli is a dual run only if this command has prepared its name before its
first start.`

const aboutDualrunCompare = "" +
	`Waits until both versions have caught up, pauses them for a moment at the same offsets, and compares
what they have written since the start. Outputs are compared as by "reconcile". The order of
records, and the times of equal records, do not count.

The exit code is 0 if all outputs are equal, and 3 if timing does not explain a difference. It is 4
if timing could explain it, if an output was left out, or if neither version has written a result.
To judge that, the command recomputes all retained input after the pause. This calls
your functions again, and needs room in TMPDIR.

The pause closes no window. In an ordered topology, it can change the order of a slow producer's
records, so run the command when your producers keep up.

With --stores or --store:
  Stores are compared row by row, and a difference gives exit code 3 even if timing is the cause.
  Both changelogs are read in full before the pause, and sorted in TMPDIR. Timestamps do not count,
  nor do rows that have expired in both versions. The new build's TTL applies to both.

  Global tables, tables with SourceIsChangelog, and stores that only the old build has are not
  compared. The result is "cannot tell" for a store that is new or has another store.Version, for a
  processor's store with another number of partitions, and for a ranking whose slots differ.`

const aboutCutover = `Pauses both versions at the same offsets, lets them drain their repartition topics and close the
same windows, corrects the table outputs, and gives the real outputs to the new version. Events and
final results are not sent again, so run "dualrun compare" first. The tables are read in full before
the pause, sorted in TMPDIR, and compared during it, as are the stores with --stores. So large ones
need a higher --max-pause. A refusal exits with 3, and the live version resumes.

If you kill the command, both versions may stay paused until you run it again. They never both write
the real outputs. If two cut-overs run at once, the earlier one fails. If both fail, run one again.

The pause does not wait for records that are still on their way to Kafka, so those can come out of
order afterwards. Cut over when your producers keep up.

Table outputs:
  An output that has all updates of one table gets the new version's row of each key that differs,
  and a tombstone for each key that it lacks. Under exactly-once, that is one transaction, with the
  id shop-dualrun-v2-cutover. These rows stay as they are, and the command counts them:
  - Windows, if the dual run began with --from and may lack some of their input, or if a restore has
    set the old version's state.
  - Keys for which the new version has sent nothing, if the topic is in SharedOutputs or is one of
    ToEach, or if retention or compaction may have removed the row that it has.
  - Deleted keys that were erased, or may have been.

Erased keys:
  After a "state erase" in the old version, the command searches the new version's changelogs for
  the key, and refuses until you have erased it there too. It then copies the erasures to the new
  version's journal.

Results that are held back:
  The command refuses while one version holds back a result that the other may have sent:
  - Only one version has closed a window, as with another grace period, or has fired a stream-time
    punctuator. Wall-clock punctuators are not compared.
  - InOrder, WaitFor, JoinTableWithin, ThenNot, or a left or outer join holds a record, and the
    versions are set to wait for different times.
  - The versions have different keyed timers, or different records wait in JoinTableWithin or in a
    join with UnmatchedLate. These are all read during the pause, so many need a higher --max-pause.
  - LookUpAsync still has calls in flight after 10 s.
  - A store that only one version has, by its name, holds results for an output of both.
  Throttle, and Suppress with UntilTimeLimit, send their waiting rows at once.

Afterwards:
  The old version is retired. /readyz, /activez and /stores respond with 503, and App.Store with
  store.ErrMoved. /livez, /startupz and App.WaitReady work as usual, so that you can start it for a
  rollback. "state get" and "state scan" read its changelogs, with a warning. "status", "pause" and
  "savepoint create" exit with 3. The printed "reset" deletes its offsets and internal topics,
  including those that this build lacks, and keeps its control topic.

  An attached SQL sink with the same Name resumes where the other version's sink stopped. Under
  another Name, it writes the whole topic again.

With --back:
  Start the old build first. It catches up as a shadow, so its functions are called for those
  records too. Once its offsets have expired or retention has deleted its input, start it as a dual
  run of the new version instead. The tables get the old version's rows again, and erased keys are
  checked in the same way. --resend deletes no key that only the new version has sent. It is refused
  once the old version has begun to catch up, after an erasure since the cut-over, and if both
  versions write a topic that the old one reads.`
