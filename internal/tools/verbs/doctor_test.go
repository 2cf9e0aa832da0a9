//go:build scenarios

package verbs_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

func TestDoctorChecksTopicsAndReplication(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		shop := tally{name: "a"}.declare
		b, bare := binaryOf(w, "shop", shop).provenReadOnly(), binaryOf(w, "shop", nil).provenReadOnly()
		b.ok("doctor", "--execute").says("brokers ok", "ACLs ok", "topics ok", "transactions ok", "warning one replica")
		bare.exits(3, "doctor").says("there is no group shop")
		w.OK(tallyRun(w, w.Config("shop"), shop))
		bare.ok("doctor").says("in, shop-a-changelog", "need the topology")
		dlqBinary(w, "shop", shop).exits(3, "doctor").says("the first dead letter ends the application where: dead")
		_, err := w.Admin.AlterTopicConfigs(w.T.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")},
			{Name: "unclean.leader.election.enable", Value: new("true")}}, "shop-a-changelog")
		w.OK(err)
		b.exits(3, "doctor").says("problem topic shop-a-changelog: cleanup.policy is delete", "an unclean election")
	})
}

func TestDoctorFindsBrokersOnWhichAStartFails(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := binaryOf(w, "shop", tally{name: "a"}.declare).provenReadOnly()
		b.exits(3, "doctor", "--session-timeout", "3s").says(
			"problem transaction.state.log.replication.factor is 3, and 1 broker is up", "transaction.state.log.min.isr is 2",
			"problem group.min.session.timeout.ms is 6000", "log.cleaner.enable is false")
		b.exits(3, "doctor", "--session-timeout", "1h").says("problem group.max.session.timeout.ms is 300000")
		b.ok("doctor", "--guarantee", "at_least_once")
	}, kfake.BrokerConfigs(map[string]string{"transaction.state.log.replication.factor": "3",
		"transaction.state.log.min.isr": "2", "log.cleaner.enable": "false"}))
}

// The transaction is really open in the partition. Only the coordinator's response is made up.
func TestDoctorEndsHangingTransactionsOnlyByTheirProvenOutcome(t *testing.T) {
	t.Parallel()
	const ours = "shop-0123456789abcdef-0"
	for _, c := range []struct {
		id, state string
		epochs    int16 // by which the coordinator is ahead
		says      string
	}{
		{ours, "CompleteCommit", 1, "it was committed"},
		{ours, "CompleteAbort", 1, "it was aborted"},
		{ours, "CompleteCommit", 2, "unknown"},
		{ours, "CompleteCommit", 0, "unknown"},
		{ours, "Empty", 1, "unknown"},
		{"shop-eu-0123456789abcdef-0", "CompleteCommit", 1, "unknown"},
		{ours, "", 0, "open for some seconds"},
	} {
		apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
			cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
				kgo.TransactionalID(c.id), kgo.TransactionTimeout(10*time.Minute))
			w.OK(err)
			defer cl.Close()
			w.OK(cl.BeginTransaction())
			r, err := cl.ProduceSync(w.T.Context(), &kgo.Record{Topic: "out"}).First()
			w.OK(err)
			var marker atomic.Value
			w.Fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
				w.Fake.KeepControl()
				switch resp := req.ResponseKind().(type) {
				case *kmsg.WriteTxnMarkersResponse:
					marker.Store(req.(*kmsg.WriteTxnMarkersRequest).Markers[0].Committed)
				case *kmsg.DescribeProducersResponse: // kfake would still show the transaction
					for _, topic := range []string{"in", "out"} {
						resp.Topics = append(resp.Topics, kmsg.DescribeProducersResponseTopic{Topic: topic,
							Partitions: make([]kmsg.DescribeProducersResponseTopicPartition, 1)})
					}
					return resp, nil, marker.Load() != nil
				case *kmsg.DescribeTransactionsResponse:
					resp.TransactionStates = []kmsg.DescribeTransactionsResponseTransactionState{{TransactionalID: c.id,
						State: c.state, ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch + c.epochs}}
					return resp, nil, c.state != ""
				}
				return nil, nil, false
			})
			b, abort := binaryOf(w, "shop", tally{}.declare), []string{"doctor", "--abort", "out/0@0", "--execute"}
			isCommitted := c.says == "it was committed"
			if isCommitted || c.state == "" {
				b.provenReadOnly().exits(3, abort...).says("abort refused")
			}
			switch {
			case c.state == "":
				b.provenReadOnly().ok("doctor", "--execute").says(c.says)
				return
			case c.says == "unknown":
				b.provenReadOnly().exits(3, "doctor", "--execute").says(c.says, strings.Join(abort, " "))
				b.ok(abort...).says("none hangs")
			default:
				b.provenReadOnly().exits(3, "doctor").says(c.says, "out/0@0")
				b.ok("doctor", "--execute").says("none hangs")
			}
			if n := len(w.Read("out")); marker.Load() != isCommitted || (n == 1) != isCommitted {
				w.T.Errorf("%+v: a commit marker: %v; %d records", c, marker.Load(), n)
			}
		})
	}
}

func TestEachRoleHasTheACLsForPlanDoctorDLQAndReset(t *testing.T) {
	t.Parallel()
	shop := func() *topology.Builder {
		b := tally{name: "a", values: planOld, repartitions: true}.declare()
		b.Stream(tallyTopic("bad")).Filter(func(_, _ string) bool { panic("no") }).To(tallyTopic("out"))
		return b
	}
	top, err := shop().Build()
	if err != nil {
		t.Fatal(err)
	}
	opts := []kfake.Opt{kfake.EnableSASL(), kfake.EnableACLs()}
	for _, role := range []admin.Role{admin.Runs, admin.Reads, admin.Writes} {
		var all []kfake.ACL
		for _, a := range admin.ACLs(graph.GraphOf(top), "shop", []string{"dead"}, role) {
			acl := kfake.ACL{Name: a.Name, Pattern: kmsg.ACLResourcePatternTypeLiteral, Allow: true}
			if acl.Resource, _ = kmsg.ParseACLResourceType(a.Resource); a.IsPrefix {
				acl.Pattern = kmsg.ACLResourcePatternTypePrefixed
			}
			for _, name := range a.Operations {
				acl.Operation, _ = kmsg.ParseACLOperation(name)
				all = append(all, acl)
			}
		}
		opts = append(opts, kfake.User("PLAIN", string(role), "secret", all...))
		if role == admin.Reads {
			all = slices.DeleteFunc(slices.Clone(all), func(a kfake.ACL) bool { return a.Name == graph.ShapesTopic("shop") })
			opts = append(opts, kfake.User("PLAIN", "no types", "secret", all...))
		}
	}
	apptest.Run(t, map[string]int32{"in": 1, "out": 1, "bad": 1, "dead": 1}, func(w *apptest.World) {
		as := func(role admin.Role) binary {
			b := dlqBinary(w, "shop", shop)
			b.Config.Kafka = append(b.Config.Kafka, kgo.SASL(plain.Auth{User: string(role), Pass: "secret"}.AsMechanism()))
			return b
		}
		reader, writer := as(admin.Reads).provenReadOnly(), as(admin.Writes)
		cl, err := kgo.NewClient(append(writer.Config.Kafka, kgo.SeedBrokers(w.Fake.ListenAddrs()...))...)
		w.OK(err)
		defer cl.Close()
		w.Client = cl
		w.Send("in", "k=1")
		w.Send("bad", "k=1")
		reader.ok("plan").says("a new")
		dlqRun(w, as(admin.Runs))
		as(admin.Runs).ok("doctor", "--role", "run").says("ACLs ok")
		reader.ok("plan").says("a kept")
		as("no types").exits(4, "plan").says("the JSON types were not compared")
		reader.ok("doctor").says("ACLs warning")
		reader.ok("doctor", "--role", "read").says("ACLs ok")
		reader.exits(3, "doctor", "--role", "run").says("WRITE on topic out", "READ on group shop")
		dlqHas(reader, "waiting")
		reader.ok("reset")
		as(admin.Runs).provenReadOnly().exits(3, "reset", "--execute").says("grant DELETE on group shop")
		writer.ok("dlq", "replay", "--execute").says("sent: 1.")
		writer.ok("reset", "--execute")
		reader.ok("plan").says("a new")
	}, opts...)
}
