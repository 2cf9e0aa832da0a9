package verbs

const aboutDLQ = `List, replay and dismiss the records of a dead letter queue (DLQ).

These commands read the dead letter topics of your topology and settings, and the records that
operators have dropped, which kolk keeps in <application>-dropped-topic. With --topic, they read only
that topic. They keep an entry for each record in memory. Run them with your service's binary. The
program kolk has no topology, so it treats every dead letter as risky.

A dead letter has the key and value that its task read, which may be from a repartition topic. It
has the event time and the headers that the record had where it failed. kolk adds these headers:

  __streams.errors.exception  the Go type of the error, if the record failed
  __streams.errors.message    the text of the error, if the record failed
  __streams.errors.topic      the topic from which the record was read
  __streams.errors.partition  its partition
  __streams.errors.offset     its offset
  kolk.application            the application that sent the dead letter
  kolk.node                   the name of the source, operator or sink
  kolk.reason                 why the record was dropped, or "skipped" if it failed
  kolk.replay                 the dead letter from which the record was replayed, if it was
  kolk.replay.of              only in a replayed record: where its original is, and who has read it
  kolk.replay.node            the node for which the record was replayed, if it was
  kolk.combined               how many records HotKeys has combined for a Count, as a varint
  kolk.sender                 in place of topic, partition and offset: the operator that held the
                              record back or made it, such as InOrder or Final
  kolk.key.format             with kolk.sender: the name of the key's serde, "text" or "null"
  kolk.value.format           with kolk.sender: that of the value's serde, "json", "text" or "null"
  kolk.time                   of a kept record: its event time in ms; its timestamp is that of the drop
  kolk.omitted                of a kept record: it was too large, so it has no key and no value`

const aboutLetterList = `Show dead letters and dropped records, with their causes and what a replay would do.

Each dead letter has one of these states:

  waiting       It has not been replayed yet.
  kept          Likewise, for a dropped record. It is replayed only by its ID, or with --reason.
  risky         A replay can make results wrong. The column REPLAY says why.
  dropped       A replay is sure to be dropped: as a duplicate, as late, or for lack of a row.
  unnamed       It lacks the header kolk.application, so it may be another application's.
  before-reset  It is from before a reset, so its record is read again anyway, unless a restore
                or --from has skipped it.
  replayed      It has been sent, and is not sent again.
  dismissed     It is never sent.
  twin          The same input record failed in several places, and another dead letter stands
                for it.
  no-source     The application no longer reads its topic, or an operator such as Final made the
                record. Apply it downstream yourself, or restore a savepoint from before it.
  foreign       It belongs to another application.

A dropped record from before a state erase of its key is left out, unless its input feeds only other
stores. To tell that, the command needs READ on <application>-control-topic.

A replayed record passes all operators of its task again. So a dead letter is risky if a store or
a sink may have taken the record already, or if it may replace a newer row of a table. It is also
risky if its node is gone, if its generated name may be another node's now, if its topic has more
partitions and kolk cannot be sure where its key's state is, and in a dual run or a retired version.
Give operators names with topology.Named, so that a later build can still find them.

A dead letter is also risky if the row that it would be joined with has changed since its event time.
The command reads the table's changelog for that. If the record has found no row, the first row that
came afterwards counts as unchanged. With a global table, or a key that changes before the join, the
row is not known, so any later row makes it risky. To accept today's row, add --state risky.

If a backfill has counted the record, the column REPLAY gives the next step. If it says that a
backfill may have counted it, look at the key with the command explain. Replay it by its ID and
with --state risky if the row lacks the record, and dismiss it otherwise.

The warnings are a forecast, which assumes that the record takes every branch. A record that could
not be decoded is judged by its Kafka timestamp. There is no warning of lateness for joins of
streams and Sequence, and no certain one for sessions or downstream of MapRecord and
MapRecordValues.

The table calls an unnamed operator by its alias, such as join-prices. JSON, CSV and the program
kolk use its numbered name.`

const aboutReplay = `Send each dead letter once to the topic that it came from.

Without --state, only those that are waiting are sent. One that is dropped, unnamed or before-reset
can be risky as well, and then needs both states, as in --state dropped,risky.
Records that kolk has kept after a drop are sent only if you give their IDs, or --reason.

The record goes back to the partition that its task read, with the header kolk.replay, which its
results inherit. An operator that changes times or headers does so a second time. If the record
fails again, it becomes a new dead letter. Other consumers of the topic read the record again too.

Whoever reads the original again skips the copy as a duplicate: your application after a reset or a
restore, the new version of a dual run, and other kolk applications. If the original fails there
too, it gets a dead letter of its own. A copy in a compacted topic, in the topic of a table, or in
another partition than the original is never skipped.

Each replay is recorded in the topic <application>-replayed-topic, in the same transaction, so it
is safe to run the command again. Keep that topic as long as the dead letters. The totals of
dropped records in status do not go down after a replay.

A Deduplicate upstream of the failure would drop the copy. So kolk takes such a record straight to
the node that failed, and other branches do not get it. If it failed in two branches, replay or
dismiss both dead letters. This needs a running instance, and a single path to the node without an
operator that keeps records, such as a table. If the running build lacks the node, the copy fails
at its source. After a reset or a restore, and for a dead letter that is unnamed or before-reset,
the copy is read as an ordinary record.

Replay before you rescale, and let the application process the copies first. Afterwards, you cannot
replay the dead letters of repartition topics, or those downstream of Deduplicate. After a cut-over,
or if an input has more partitions, they show as dropped. After any other restore under a new name,
replaying them has no effect. Replay all other dead letters under the old application name, and only
those from before the savepoint, because the new application reads later records itself.

If a topic now has more partitions, a record goes where the declared partitioner puts its key.
After a reset the old count is unknown, so dead letters whose keys may have moved are held back.
Send them with --state before-reset --by-key, because --state risky would use their old partitions.`

const aboutDismissal = `Note that dead letters are never to be replayed. You cannot undo this.

A dismissed dead letter stays in its topic. Other dead letters of the same input record are not
replayed either. But downstream of a Deduplicate, each branch has a dead letter of its own, which
you dismiss separately. The program kolk cannot tell the branches apart, and dismisses them all.
Give IDs, or --state or --reason to dismiss many. Kept records need IDs or --reason.

Some dead letters count as dropped only because the application has moved to another name, or lacks a
changelog. --state dropped leaves those out. To dismiss them anyway, give their IDs.`
