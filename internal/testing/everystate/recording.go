package everystate

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Releases are the released commits, oldest first. Each has a directory in testdata.
var Releases = []string{"098006a", "96d1b14"}

// Recording is what an application has left in Kafka.
type Recording struct {
	Cluster string
	// Subscription and Assignment are the user data of the group's only member.
	Subscription, Assignment []byte
	Topics                   map[string]*Topic
}

// Topic is a topic of a Recording.
type Topic struct {
	ID         [16]byte
	Config     map[string]*string
	Partitions [Partitions]struct {
		End       int64
		Committed int64
		Metadata  string // empty if no offset is committed
		Records   []Record
	}
}

// Record is a committed record of a Topic.
type Record struct {
	Offset, Time int64
	Key          []byte
	Value        []byte             `json:",omitzero"`
	Headers      []kgo.RecordHeader `json:",omitempty"`
}

// Record reads what the application has in Kafka. One instance must be running.
func (d *Driver) Record() *Recording {
	brokers, err := d.admin.BrokerMetadata(d.ctx)
	d.ok(err)
	out := &Recording{Cluster: brokers.Cluster, Topics: make(map[string]*Topic)}
	groups, err := d.admin.DescribeGroups(d.ctx, d.App)
	d.ok(err)
	subscription, _ := groups[d.App].Members[0].Join.AsConsumer()
	assignment, _ := groups[d.App].Members[0].Assigned.AsConsumer()
	out.Subscription, out.Assignment = subscription.UserData, assignment.UserData

	topics := d.topics()
	records, ends := d.read(topics.Names()...)
	committed, err := d.admin.FetchOffsets(d.ctx, d.App)
	d.ok(err)
	configs, err := d.admin.DescribeTopicConfigs(d.ctx, topics.Names()...)
	d.ok(err)
	for _, c := range configs {
		topic := &Topic{ID: topics[c.Name].ID, Config: make(map[string]*string)}
		for _, entry := range c.Configs {
			if entry.Source == kmsg.ConfigSourceDynamicTopicConfig {
				topic.Config[entry.Key] = entry.Value
			}
		}
		for i := range int32(Partitions) {
			p, offset := &topic.Partitions[i], committed[c.Name][i]
			p.End, p.Committed, p.Metadata = ends[c.Name][i].Offset, offset.At, offset.Metadata
		}
		out.Topics[c.Name] = topic
	}
	for _, r := range records {
		p := &out.Topics[r.Topic].Partitions[r.Partition]
		p.Records = append(p.Records, Record{r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers})
	}
	return out
}

// Replay writes the records and offsets of a recording to its topics, which must be empty. Records
// keep their offsets, except in the output: the gaps of transaction markers are filled with copies
// of a neighbour, which change nothing in a changelog.
func (d *Driver) Replay(from *Recording) {
	var records []*kgo.Record
	var offsets kadm.Offsets
	for name, topic := range from.Topics {
		for i, p := range topic.Partitions {
			if p.Metadata != "" {
				offsets.Add(kadm.Offset{Topic: name, Partition: int32(i), At: p.Committed, LeaderEpoch: -1, Metadata: p.Metadata})
			}
			if len(p.Records) == 0 { // only markers
				if p.Metadata == "" {
					continue
				}
				p.Records = []Record{{Key: []byte("never read")}}
			}
			for offset := range p.End {
				n, exists := slices.BinarySearchFunc(p.Records, offset, func(r Record, at int64) int {
					return cmp.Compare(r.Offset, at)
				})
				if r := p.Records[min(n, len(p.Records)-1)]; exists || name != d.App+".out" {
					records = append(records, &kgo.Record{Topic: name, Partition: int32(i), Key: r.Key, Value: r.Value,
						Headers: r.Headers, Timestamp: time.UnixMilli(r.Time)})
				}
			}
		}
	}
	client := d.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	d.ok(client.ProduceSync(d.ctx, records...).FirstErr())
	d.ok(d.admin.CommitAllOffsets(d.ctx, d.App, offsets))
}
