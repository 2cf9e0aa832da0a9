package verbs

const aboutBackfill = "" +
	`Recomputes state while the application runs, pauses it, and saves the old state. It also works while
no instance runs. Deploy this build first. The guide is docs/backfill.md.

With the names of stores, it replaces them and all stores downstream in one transaction.

With --all, it recomputes every task, corrects the outputs, and writes the new state to a savepoint.
The application stays paused until you stop its instances and run the printed "savepoint restore
--replace", or give up with "resume". The dry run recomputes too, and counts the differences. If
the command is killed, all outputs are corrected or none is: run it again. It needs the whole
history since --start, and the ACLs of that restore. It refuses LookUpAsync, wall-clock timers,
global tables, topic patterns, and an output that the topology reads again.

It needs exactly-once, cli.Service.NoSideEffects, and room in TMPDIR for the state, the changelogs
and the outputs. A refusal exits with 3, and replaces nothing.

Outputs:
  A topic with the updates of a table gets the values that differ, and tombstones. A topic with
  events or final results gets past records only with --send-past. With --all, it does not get
  those that retention or compaction may have removed from it. A topic that unrelated sinks also
  write, or that ToEach chooses, gets nothing. Without --all, a processor upstream runs again, but
  its stores and other outputs are not corrected.

  Final results are matched by their key if it has the window, and other events by key and time. So
  an event whose time has changed is sent as a new one. Surplus events stay in the topic, and so do
  surplus keys of a shared output. Open windows send their final result once, when they close.

The pause:
  It is longer if the stores have more rows. In an ordered topology, it also waits for the records
  in repartition topics, which can take up to twice MaxIdle. "resume" does not end it. Queries see
  the old rows meanwhile. Afterwards, they fail with store.ErrRestoring until the tasks have
  restored the changed rows, and store.Watch waits.

  If the command is killed, all stores are replaced or none is, and the application resumes after
  15 s. Run it again. If a task moves during the transaction, the command tries up to three times.

Missing history:
  Windows that may have lost records keep their rows, and send nothing. So do the windows and
  rankings that are made of them. Lines that begin with "Kept:" say which.

  The command refuses if retention or compaction has shortened the input of a total or a processor,
  or of all windows of a store. It also refuses after a restore or the start of a dual run, and for
  replays of 0.7.0, and past records that now fail, pass MaxAhead or find no row to join. Give
  --start a savepoint that covers the gap. A dry run reads too little to find all of these, and says
  "Not checked yet". --execute checks them before it replaces anything.

  If a compacted input has gaps in its offsets, a ToTable after a filter keeps the rows that the
  recomputation lacks. The command refuses if keys change before it, or if past updates matter, as
  for Changes. It also refuses for sessions with MaxLength whose key has not paused since the cut.

  It refuses a join with a global table, which has only its present rows. No savepoint helps
  there, but you can accept today's rows with --allow-missing-history.

  A record that "dlq replay" has sent counts once. If 0.7.0 has sent it, start from a later
  savepoint. "dlq replay" holds back the dead letters that a backfill has counted. Dismiss those.

  --allow-missing-history overrides these refusals. Totals then lose the removed records, and Since
  in the store's health says where they begin. Windows whose history only may be missing are
  replaced, and those that are known to be partial are still kept. kolk detects missing table rows
  by comparing the number of failed lookups with the application's own. If your join often finds no
  row, that check is weak, so run "reconcile" first.

What cannot be backfilled by name:
  - A store that is versioned, or belongs to Deduplicate, InOrder, a join of streams or a
    foreign-key join.
  - A store with a processor downstream, or with one upstream that has wall-clock timers.
  - A store with LookUpAsync, Sequence, a suppression, a join that waits or a topic pattern upstream
    or downstream.
  - A store with a TTL that gets the results of a processor through a repartition topic.
  - A store whose output the topology reads again.
  The refusal names --all, or another repair if that cannot help either.

Erased keys:
  The command repeats each "state erase", also in rankings of the key's windows and in newer stores
  with the same keys. It withholds past results that have the key, unless the topic has it there
  already. Inside a value, it recognizes only keys that are strings. It reports for each key:

  stays erased            The store has no rows from before the erasure.
  keeps its present rows  The key has newer records. Its rows are neither repaired nor filled.
  is recomputed ...       The store has only last values, follows a table, or was left out of the
                          erase. Or the correction was "state set": repeat it if it still applies.
  was not found           The replaced stores have other keys.

  If a store cannot keep the key erased, the command refuses and says what to do.
  --allow-erased-history lets the erased records count again instead.

Records that were late only because of CloseIdle count after a backfill. In the table of results,
DELETED leaves out rows that had already expired. In JSON and CSV, it includes them.`
