package verbs

const aboutReconcile = `Recomputes the inputs beside the application, and compares stores and outputs by key and window.
With --file it compares one store or topic with CSV or JSON Lines instead. It only reads. The guide
is docs/reconcile.md.

The exit code is 0 for equal, 3 for different, and 4 for cannot tell. It is also 4 if results were
left out, or if there was nothing to compare.

A recomputation needs cli.Service.NoSideEffects, READ on inputs, internal topics and outputs, and
DESCRIBE_CONFIGS on your topics. TMPDIR should be a disk with room for the state and both sides of
the comparison. The process stays within a --memory of 128 MiB or more, apart from mapped files and
rows that are kept only in memory. LookUpAsync calls its service again, at its usual concurrency.
If an outage stops all its calls for 30 seconds, the command ends. If you have replayed
dead letters, also allow READ on APPLICATION-replayed-topic.

The recomputation begins where the application began, and takes the records in event-time order.
Without a period, it compares the results as of the committed offsets, however much input is unread.
With a period, results without windows only get a note, and the exit code can be 0. With --end and
no --until, the period ends at the savepoint.

What is compared:
  Stores are read from their changelogs, and compared after decoding. Expired windows and versions
  are ignored, and so are the slots in which a ranking has its values. Buffers, deduplication stores
  and global tables are checked only through the results that depend on them.

  A topic with the updates of one table is compared by the last value of each key. Other topics are
  compared by key and window or time, and a duplicate is a difference. With --table, earlier losses
  and duplicates go unnoticed. Outputs that this build no longer writes are not compared. Results
  from before a reset count only if a savepoint was restored since.

  A row that the application changes meanwhile is equal if the recomputation passes through its
  value. Where results depend on an order that is not promised, a difference is "cannot tell". That
  is so with NewUnordered, after the operators that "plan" names in its "Order:" lines, and after a
  record that came later than the declared delay. ToEach costs a second recomputation.

After a backfill:
  If a topic has a wrong result and its correction, only the correction is compared. That does not
  work if several results share a key and a window or time. Give --start a savepoint from before the
  bug or from after the repair, because one in between has the wrong rows. A file needs a column for
  the window or the time.

With --file:
  No function of the topology is called. A result has the fields key, start, end and value, or their
  members. Each column maps to the field of its name, ignoring case, or else to the only field of
  its type. "--column comment=" ignores a column. kolk learns the fields from the first 5,000
  records, so name a member that they all omit: "--column refunds=value.refunds".

  Windows before and after those of the file are left out, unless you give --since and --until. Open
  windows give "cannot tell", and sessions need a column for their end. For rows without windows,
  the application must be idle at the end of its input, or you must give --end. A field that always
  has a number in a string, as decimal types write it, is compared as a number, without tolerance.

  Most exports are read as they are. An unreadable file gives exit code 2.
    layout    commas, semicolons, tabs or pipes; title lines, empty rows, a pandas index
    encoding  UTF-8, or UTF-16 with a byte order mark
    numbers   1234.50, 1,234.5, 1.234,5, 1 234,5 €, (12)
    times     ISO 8601, PostgreSQL's, local dates, seconds to nanoseconds since 1970, day numbers
    NULL      an empty cell, \N, NULL, NaN, NA, None`

const aboutExplain = `Shows the input records that made the value of a key, and those that were dropped. The list comes
from a recomputation, so the command has the same needs as "reconcile". It exits with 3 if the
application has another value or no record concerns the key, and with 4 if it cannot tell.

"after RECORD" means that this record only released something that was waiting, such as a final
result. The application may have processed different partitions in another order than the list
shows. Records that a filter has removed are not listed. A record that is dropped before it gets a
new key is listed only if it contains the key.

"Not listed" counts records that the recomputation drops, but the application probably has not,
because it has counted fewer such drops. After a restore, kolk cannot check that. If the rows that
it has joined may be gone, give --start a savepoint after which the table's topic is complete.

A window that has expired in the store is compared with what the application has sent. That needs a
topic that gets its updates or final results under the same key, with no other state in between.
Without one, the command says "Not compared", and exits with 4. It says so too, without changing the
exit code, if a row changed while it was read, or if the table's input is its changelog.`
