package everystate

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Releases are the released commits, oldest first. Each has a directory in testdata.
var Releases = []string{"098006a", "96d1b14", "598abfd", "0fb7daf8", "c69c8e81", "a8863585", "e52e1da4"}

// Latest is the last of Releases.
var Latest = Releases[len(Releases)-1]

// Main names the build of the working tree.
const Main = "main"

// IsBefore reports whether one build is older than another. A build is one of Releases, or Main.
func IsBefore(build, other string) bool {
	builds := append(slices.Clone(Releases), Main)
	return slices.Index(builds, build) < slices.Index(builds, other)
}

// These recordings are made with every release, after the first half of the input.
const (
	// Aborted is a kill of Topology in a transaction, at the event KillAt.
	Aborted = "aborted"
	// Killed is a kill under at-least-once, after a commit, with the parts of ScopeOf.
	Killed = "killed"
	// Formats is a stop of package formats. The file schemas.json has what the registry had.
	Formats = "formats"
)

// Has reports whether a release has a recording with this name.
func Has(release, name string) bool { return !IsBefore(release, firstWith(name)) }

func firstWith(name string) (release string) {
	switch {
	case name == Strict:
		return "e52e1da4"
	case name == "ended" || slices.Contains(TradeMoments, name):
		return "c69c8e81"
	case name == "tables" || Scripts[name] != nil:
		return "0fb7daf8"
	case name == Formats:
		return "96d1b14"
	case name == "app" || name == Aborted || name == Killed:
		return Releases[0]
	}
	return "598abfd" // the extension
}

// Recording is what an application has left in Kafka.
type Recording struct {
	Cluster string
	// Subscription and Assignment are the user data of the group's only member.
	Subscription, Assignment []byte
	Topics                   map[string]*Topic
	// DualRun has the offsets of the group Driver.DualRun.
	DualRun []kadm.Offset `json:",omitempty"`
}

// Topic is a topic of a Recording.
type Topic struct {
	ID         [16]byte
	Config     map[string]*string
	Partitions []Partition
}

// Partition is a partition of a Topic.
type Partition struct {
	End       int64
	Committed int64
	Metadata  string // empty if no offset is committed
	Records   []Record
}

// Record is a committed record of a Topic.
type Record struct {
	Offset, Time int64
	Key          []byte
	Value        []byte             `json:",omitzero"`
	Headers      []kgo.RecordHeader `json:",omitempty"`
}

// Record reads what the application has in Kafka. One instance must be running, which end ends.
func (d *Driver) Record(end func()) *Recording {
	groups, err := d.admin.DescribeGroups(d.ctx, d.App)
	d.ok(err)
	subscription, _ := groups[d.App].Members[0].Join.AsConsumer()
	assignment, _ := groups[d.App].Members[0].Assigned.AsConsumer()
	end()
	out := d.Stored()
	out.Subscription, out.Assignment = subscription.UserData, assignment.UserData
	return out
}

// Stored is Record without the user data of the group. No instance may be running.
func (d *Driver) Stored() *Recording {
	d.abortTransactions()
	brokers, err := d.admin.BrokerMetadata(d.ctx)
	d.ok(err)
	out := &Recording{Cluster: brokers.Cluster, Topics: make(map[string]*Topic)}
	topics := d.topics()
	if topics.Has(d.DualRun() + "-control-topic") {
		offsets, err := d.admin.FetchOffsets(d.ctx, d.DualRun())
		d.ok(err)
		out.DualRun = offsets.Offsets().Sorted()
	}
	records, ends := d.read(topics.Names()...)
	committed, err := d.admin.FetchOffsets(d.ctx, d.App)
	if !errors.Is(err, kerr.GroupIDNotFound) { // after a reset
		d.ok(err)
	}
	configs, err := d.admin.DescribeTopicConfigs(d.ctx, topics.Names()...)
	d.ok(err)
	for _, c := range configs {
		topic := &Topic{ID: topics[c.Name].ID, Config: make(map[string]*string)}
		for _, entry := range c.Configs {
			if entry.Source == kmsg.ConfigSourceDynamicTopicConfig {
				topic.Config[entry.Key] = entry.Value
			}
		}
		for i := range int32(len(topics[c.Name].Partitions)) {
			offset := committed[c.Name][i]
			topic.Partitions = append(topic.Partitions,
				Partition{End: ends[c.Name][i].Offset, Committed: offset.At, Metadata: offset.Metadata})
		}
		out.Topics[c.Name] = topic
	}
	for _, r := range records {
		p := &out.Topics[r.Topic].Partitions[r.Partition]
		p.Records = append(p.Records, Record{r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers})
	}
	return out
}

// abortTransactions ends what a killed instance has left open, as its successor would.
func (d *Driver) abortTransactions() {
	open, err := d.admin.ListTransactions(d.ctx, nil, []string{"Ongoing"})
	d.ok(err)
	for id := range open {
		if strings.HasPrefix(id, d.App+"-") {
			client := d.connect(kgo.TransactionalID(id))
			_, _, err := client.ProducerID(d.ctx)
			client.Close()
			d.ok(err)
		}
	}
}

// Replay writes the records and offsets of a recording to its topics, which must be empty. Records
// keep their offsets, except in outputs and where they are still unread: the gaps of transaction
// markers are filled with copies of a neighbour, which change nothing in a changelog. A changelog
// with only markers gets an aborted transaction.
func (d *Driver) Replay(from *Recording) {
	var records, aborted []*kgo.Record
	var offsets kadm.Offsets
	for name, topic := range from.Topics {
		for i, p := range topic.Partitions {
			if p.Metadata != "" {
				offsets.Add(kadm.Offset{Topic: name, Partition: int32(i), At: p.Committed, LeaderEpoch: -1, Metadata: p.Metadata})
			}
			if len(p.Records) == 0 { // only markers
				if p.Metadata == "" {
					for n := int64(0); p.End > 0 && n < max(1, p.End-1); n++ { // the abort takes an offset too
						aborted = append(aborted, &kgo.Record{Topic: name, Partition: int32(i), Key: []byte("aborted")})
					}
					continue
				}
				p.Records = []Record{{Key: []byte("never read")}}
			}
			if (d.Scope == TradesOnly || d.Scope == VisitsOnly) && strings.HasSuffix(name, "-repartition") {
				d.replaySorted(name, int32(i), p)
				continue
			}
			if (d.Scope == PaymentsOnly || d.Scope == VisitsOnly) && !strings.HasSuffix(name, "-changelog") {
				d.replayWithMarkers(name, int32(i), p)
				continue
			}
			for offset := range p.End {
				n, exists := slices.BinarySearchFunc(p.Records, offset, func(r Record, at int64) int {
					return cmp.Compare(r.Offset, at)
				})
				willBeRead := d.isOutput(name) || consumed.MatchString(name[len(d.App):]) && offset >= p.Committed
				if r := p.Records[min(n, len(p.Records)-1)]; exists || !willBeRead {
					records = append(records, &kgo.Record{Topic: name, Partition: int32(i), Key: r.Key, Value: r.Value,
						Headers: r.Headers, Timestamp: time.UnixMilli(r.Time)})
				}
			}
		}
	}
	client := d.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	d.ok(client.ProduceSync(d.ctx, records...).FirstErr())
	aborter := d.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionalID("replay"))
	defer aborter.Close()
	d.ok(aborter.BeginTransaction())
	d.ok(aborter.ProduceSync(d.ctx, aborted...).FirstErr())
	d.ok(aborter.EndTransaction(d.ctx, kgo.TryAbort))
	if len(offsets) > 0 {
		d.ok(d.admin.CommitAllOffsets(d.ctx, d.App, offsets))
	}
	if len(from.DualRun) > 0 {
		d.ok(d.admin.CommitAllOffsets(d.ctx, d.DualRun(), kadm.OffsetsList(from.DualRun).Offsets()))
	}
}

// replaySorted writes a partition of a sorted topic. A cursor refers to records by offset, so those
// from the committed offset on keep theirs.
func (d *Driver) replaySorted(topic string, partition int32, p Partition) {
	var records []Record
	for offset := range p.Committed {
		records = append(records, Record{Offset: offset, Key: []byte("never read")})
	}
	for _, r := range p.Records {
		if r.Offset >= p.Committed {
			records = append(records, r)
		}
	}
	d.replayWithMarkers(topic, partition, Partition{End: p.End, Records: records})
}

// replayWithMarkers writes a partition with a commit marker in each gap of one offset, and an
// aborted transaction in each longer one. Commands refer to dead letters and control records by
// offset, and would take a copy for another record.
func (d *Driver) replayWithMarkers(topic string, partition int32, p Partition) {
	plain := d.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer plain.Close()
	transactional := d.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionalID("replay"))
	defer transactional.Close()
	transact := func(end kgo.TransactionEndTry, records ...*kgo.Record) {
		d.ok(transactional.BeginTransaction())
		d.ok(transactional.ProduceSync(d.ctx, records...).FirstErr())
		d.ok(transactional.EndTransaction(d.ctx, end))
	}
	for i, r := range p.Records {
		next := p.End
		if i+1 < len(p.Records) {
			next = p.Records[i+1].Offset
		}
		sent := &kgo.Record{Topic: topic, Partition: partition, Key: r.Key, Value: r.Value, Headers: r.Headers,
			Timestamp: time.UnixMilli(r.Time)}
		gap := next - r.Offset - 1
		if gap == 1 {
			transact(kgo.TryCommit, sent)
		} else {
			d.ok(plain.ProduceSync(d.ctx, sent).FirstErr())
		}
		if gap > 1 {
			var aborted []*kgo.Record
			for range gap - 1 { // the abort takes an offset too
				aborted = append(aborted, &kgo.Record{Topic: topic, Partition: partition, Key: []byte("aborted")})
			}
			transact(kgo.TryAbort, aborted...)
		}
		if sent.Offset != r.Offset {
			d.t.Fatalf("%s/%d@%d was replayed at offset %d", topic, partition, r.Offset, sent.Offset)
		}
	}
}
