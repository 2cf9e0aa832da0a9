package markers

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ledger has the partitions in which a producer's last marker is not confirmed yet.
type ledger map[partition]*entry

type entry struct {
	Partition partition
	Commit    *record // the first record of the last committed transaction; nil if there is none
	Aborted   bool    // an aborted transaction has written here since
	AtRisk    bool    // a transaction has been aborted since, and its marker may have come here
	Repair    int16   `json:",omitzero"` // the epoch of the last repair, or planned; 0 if there is none

	committedAt time.Time
	isUrgent    bool // the producer must not write until the partition's leader has answered
	wasOffline  bool
}

// planned stands for the epoch of a repair that has none yet.
const planned = -1

type record struct {
	Offset, Producer int64
	Epoch            int16
}

func recordOf(r *kgo.Record) record { return record{r.Offset, r.ProducerID, r.ProducerEpoch} }

func (l ledger) entry(p partition) *entry {
	if l[p] == nil {
		l[p] = &entry{Partition: p}
	}
	return l[p]
}

// isRepairing reports whether txn is a repair of this partition that has not ended.
func (e *entry) isRepairing(txn transaction) bool {
	return txn.State == "Ongoing" && e.Repair > 0 && e.Repair == txn.ProducerEpoch
}

// hasCommitted reports whether the producer has seen the commit of a lost transaction.
func (e *entry) hasCommitted(l *lost) bool {
	return e.Commit != nil && e.Commit.Producer == l.open.ProducerID && int32(e.Commit.Epoch) == l.open.ProducerEpoch
}

// outcome returns the outcome of a lost transaction, by what the producer has done here.
func (e *entry) outcome(l *lost) outcome {
	switch c := e.Commit; {
	case e.hasCommitted(l):
		return committed
	case c != nil && (c.Offset < 0 || l.open.CurrentTxnStartOffset <= c.Offset):
		return unknown // committed and aborted records wait for the same marker
	case e.Aborted:
		return aborted
	}
	return l.outcome
}

// savedLedger is the file that keeps a ledger over a restart. It holds only as long as the
// coordinator has the same epoch: after that, another version may have written.
type savedLedger struct {
	Producer int64
	Epoch    int16
	Entries  []*entry
}

func (l ledger) save(file string, txn transaction) error {
	b, err := json.Marshal(savedLedger{txn.ProducerID, txn.ProducerEpoch, slices.Collect(maps.Values(l))})
	if err != nil {
		return err
	}
	next := file + ".tmp" // a kill must leave the old content or the new
	if err := os.WriteFile(next, binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)), 0o644); err != nil {
		return err
	}
	return os.Rename(next, file)
}

// load adds the saved entries. A file that is missing or damaged proves nothing. An outdated one
// only names the commits whose repair was planned, and may have ended as an abort.
func (l ledger) load(file string, txn transaction) {
	b, _ := os.ReadFile(file)
	n := len(b) - crc32.Size
	var s savedLedger
	if n < 0 || crc32.ChecksumIEEE(b[:n]) != binary.BigEndian.Uint32(b[n:]) || json.Unmarshal(b[:n], &s) != nil {
		return
	}
	for _, e := range s.Entries {
		if s.Producer != txn.ProducerID || s.Epoch != txn.ProducerEpoch {
			if e.Repair == 0 || e.Commit == nil {
				continue
			}
			e.Aborted = false
		}
		e.isUrgent, e.wasOffline = true, e.Commit != nil || e.Aborted
		l[e.Partition] = e
	}
}
