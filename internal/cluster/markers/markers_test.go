package markers

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kolkstreams/kolk/internal/notice"
)

const id = "app-p-0"

// bed is a fake broker that pretends to have lost a marker of out/0, and a producer with a guard.
type bed struct {
	*testing.T
	fake     *kfake.Cluster
	opts     []kgo.Opt
	brokers  Brokers
	producer *kgo.Client
	guard    *Guard
	file     string

	mu      sync.Mutex
	open    *producer // the transaction without a marker
	state   string    // of the coordinator, until the id is initialised; the fake knows no outcomes
	offline time.Time // until when out/0 has no leader
	isAdded bool      // out/0 is in the current transaction
	isDying bool      // no EndTxn arrives
	markers []outcome // those that have ended open
	notices map[string]string

	hasSecond  bool      // out/1 has lost the same marker, as long as out/0 has
	unreadable time.Time // until when the high watermark is 0
}

func run(t *testing.T, name string, test func(*bed), opts ...kfake.Opt) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			var network kfake.VirtualNetwork
			b := &bed{T: t, file: filepath.Join(t.TempDir(), "markers"), notices: map[string]string{}}
			b.fake = kfake.MustCluster(append(opts, kfake.NumBrokers(1), kfake.SeedTopics(2, "out"), kfake.ListenFn(network.Listen))...)
			t.Cleanup(b.fake.Close)
			b.fake.Control(b.control)
			b.opts = []kgo.Opt{kgo.SeedBrokers(b.fake.ListenAddrs()...), kgo.Dialer(network.DialContext),
				kgo.RecordPartitioner(kgo.ManualPartitioner())}
			b.brokers = Brokers{Client: b.client(), Log: slog.New(slog.DiscardHandler),
				Written: func() map[string]int32 { return map[string]int32{"out": 1} },
				Notice:  func(n notice.Notice) { b.locked(func() { b.notices[n.Subject] = n.Problem + n.Remedy }) }}
			b.ok(b.restart())
			b.reopen()
			test(b)
		})
	})
}

func (b *bed) control(req kmsg.Request) (kmsg.Response, error, bool) {
	b.fake.KeepControl()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open == nil {
		return nil, nil, false
	}
	mark := func(commit bool) {
		b.open, b.markers = nil, append(b.markers, map[bool]outcome{true: committed, false: aborted}[commit])
	}
	switch resp := req.ResponseKind().(type) {
	case *kmsg.DescribeProducersResponse:
		p := kmsg.DescribeProducersResponseTopicPartition{ActiveProducers: []producer{*b.open}}
		if time.Now().Before(b.offline) {
			p = kmsg.DescribeProducersResponseTopicPartition{ErrorCode: kerr.LeaderNotAvailable.Code}
		}
		second := kmsg.DescribeProducersResponseTopicPartition{Partition: 1}
		if b.hasSecond {
			second.ActiveProducers = []producer{*b.open}
		}
		resp.Topics = []kmsg.DescribeProducersResponseTopic{{Topic: "out",
			Partitions: []kmsg.DescribeProducersResponseTopicPartition{p, second}}}
		return resp, nil, true
	case *kmsg.FetchResponse:
		resp.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{}}}}
		return resp, nil, time.Now().Before(b.unreadable)
	case *kmsg.DescribeTransactionsResponse:
		resp.TransactionStates = []transaction{{TransactionalID: id, State: b.state, TimeoutMillis: 10_000,
			ProducerID: b.open.ProducerID, ProducerEpoch: int16(b.open.ProducerEpoch) + 1}}
		return resp, nil, b.state != ""
	case *kmsg.InitProducerIDResponse:
		if b.state = ""; b.isAdded {
			mark(false)
		}
	case *kmsg.AddPartitionsToTxnResponse:
		b.isAdded = slices.Contains(req.(*kmsg.AddPartitionsToTxnRequest).Topics[0].Partitions, 0)
	case *kmsg.EndTxnResponse:
		if resp.ErrorCode = kerr.InvalidRequest.Code; b.isDying {
			return resp, nil, true
		}
		if b.isAdded {
			mark(req.(*kmsg.EndTxnRequest).Commit)
		}
	case *kmsg.WriteTxnMarkersResponse:
		mark(req.(*kmsg.WriteTxnMarkersRequest).Markers[0].Committed)
	}
	return nil, nil, false
}

func (b *bed) locked(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

func (b *bed) ok(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *bed) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, b.opts...)...)
	b.ok(err)
	b.Cleanup(cl.Close)
	return cl
}

func (b *bed) restart() (err error) {
	b.guard, err = Open(b.Context(), b.brokers, id, b.file)
	return err
}

func (b *bed) reopen() {
	b.producer = b.client(kgo.TransactionalID(id))
	_, _, err := b.producer.ProducerID(b.Context())
	b.ok(err)
}

func (b *bed) begin(partition int32) *kgo.Record {
	r := &kgo.Record{Topic: "out", Partition: partition}
	b.guard.Add(r)
	b.ok(b.producer.BeginTransaction())
	b.ok(b.producer.ProduceSync(b.Context(), r).FirstErr())
	return r
}

func (b *bed) end(o outcome) {
	b.ok(b.producer.EndTransaction(b.Context(), o == committed))
	b.guard.Ended(o == committed)
}

// lose ends a transaction whose marker is lost, because out/0 has no leader for a minute.
func (b *bed) lose(o outcome) *kgo.Record { return b.loseFrom(b.begin(0), o) }

func (b *bed) loseFrom(r *kgo.Record, o outcome) *kgo.Record {
	b.end(o)
	b.locked(func() {
		b.open = &producer{ProducerID: r.ProducerID, ProducerEpoch: int32(r.ProducerEpoch), CurrentTxnStartOffset: r.Offset}
		b.state = map[outcome]string{committed: "CompleteCommit", aborted: "CompleteAbort"}[o]
		b.offline = time.Now().Add(time.Minute)
	})
	return r
}

// timeOut is a transaction whose record does not reach the partition.
func (b *bed) timeOut(partition int32) {
	b.guard.Add(&kgo.Record{Topic: "out", Partition: partition})
	b.reopen()
	b.guard.Ended(false)
}

// abortByHand does what kafka-transactions.sh abort does.
func (b *bed) abortByHand(r *kgo.Record) {
	_, err := kadm.NewClient(b.brokers.Client).WriteTxnMarkers(b.Context(),
		kadm.TxnMarkers{ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch, Topics: kadm.TopicsSet{"out": {0: {}}}})
	b.ok(err)
}

func (b *bed) check(within time.Duration) error {
	b.Helper()
	if !b.guard.IsDue() {
		b.Fatal("no check is due")
	}
	ctx, cancel := context.WithTimeout(b.Context(), within)
	defer cancel()
	return b.guard.Check(ctx)
}

func (b *bed) want(notice string, markers ...outcome) {
	b.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	var all string
	for _, text := range b.notices {
		all += text
	}
	if !slices.Equal(b.markers, markers) || !strings.Contains(all, notice) || notice == "" && all != "" {
		b.Errorf("markers %v and notices %q, want %v and %q", b.markers, all, markers, notice)
	}
}

func (b *bed) wantLost(err error, text string) {
	b.Helper()
	if !errors.Is(err, errLost) || !strings.Contains(err.Error(), text) {
		b.Fatalf("got %v, want a lost marker and %q", err, text)
	}
}

func TestLostMarkerIsWritten(t *testing.T) {
	for _, o := range []outcome{committed, aborted} {
		run(t, string(o)+", then an abort", func(b *bed) {
			b.begin(0)
			b.end(committed)
			b.lose(o)
			b.timeOut(0)
			time.AfterFunc(30*time.Second, func() { b.want("out/0: LEADER_NOT_AVAILABLE") })
			b.ok(b.check(time.Hour))
			b.want("", o)
		})
		run(t, string(o)+", then a crash", func(b *bed) {
			b.lose(o)
			b.ok(b.restart())
			b.want("", o)
		})
		run(t, string(o)+", then an abort and a restart", func(b *bed) {
			b.lose(o)
			b.timeOut(0)
			if b.check(time.Second) == nil {
				b.Error("the producer may write")
			}
			b.ok(b.restart())
			b.want("", o)
			if _, err := os.Stat(b.file); err == nil {
				b.Error("the file stays")
			}
		})
	}
	run(t, "committed, and a stop in the repair", func(b *bed) {
		b.lose(committed)
		b.timeOut(0)
		ctx, stop := context.WithCancel(b.Context())
		b.fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.AddPartitionsToTxn}, Observe: true,
			When: func(kmsg.Request) bool { stop(); return true }})
		_ = b.guard.Check(ctx) // it ends before it has confirmed the marker
		b.want("", committed)
	})
	run(t, "committed, then only other partitions", func(b *bed) {
		b.lose(committed)
		b.timeOut(1)
		b.ok(b.check(time.Second))
		<-time.After(time.Minute)
		b.ok(b.check(time.Second))
		b.want("", committed)
	})
}

func TestUnknownOutcomeIsNotGuessed(t *testing.T) {
	for name, spoil := range map[string]func(*bed){
		"no file":       func(b *bed) { b.ok(os.Remove(b.file)) },
		"outdated file": (*bed).reopen,
		"damaged file": func(b *bed) {
			text, err := os.ReadFile(b.file)
			b.ok(err)
			b.ok(os.WriteFile(b.file, []byte(strings.Replace(string(text), "Commit", "Bommit", 1)), 0o644))
		},
	} {
		run(t, name, func(b *bed) {
			r := b.lose(committed)
			b.timeOut(0)
			_ = b.check(time.Second) // the process stops while it waits
			spoil(b)
			b.wantLost(b.restart(), "abort --topic out --partition 0 --start-offset 0")
			b.want("")
			b.abortByHand(r)
			b.ok(b.restart())
		})
	}
	run(t, "two outcomes wait for one marker", func(b *bed) {
		b.begin(0)
		b.end(committed)
		b.lose(aborted)
		b.locked(func() { b.open.CurrentTxnStartOffset = 0 })
		b.wantLost(b.check(time.Hour), "outcome: unknown")
		b.wantLost(b.restart(), "outcome: unknown")
		b.want("")
	})
}

func TestRepairNeverAbortsCommittedRecords(t *testing.T) {
	run(t, "two outcomes wait for one marker, and the process has died", func(b *bed) {
		first := b.begin(0)
		b.end(committed)
		b.lose(aborted)
		b.locked(func() { b.open.CurrentTxnStartOffset = first.Offset })
		err := b.restart()
		b.want("")
		b.wantLost(err, "outcome: unknown")
		go Watch(b.Context(), b.brokers, "app-")
		<-time.After(3*watchEvery + time.Second)
		b.want("an abort loses its records there if it was committed")
	})
}

func TestRepairThatIsKilledBeforeItsEnd(t *testing.T) {
	die := func(b *bed) {
		b.locked(func() { b.isDying = true })
		b.wantLost(b.restart(), "writing the marker failed")
		b.locked(func() { b.isDying = false })
	}
	run(t, "the next start commits it", func(b *bed) {
		b.lose(committed)
		die(b)
		b.ok(b.restart())
		b.want("", committed)
	})
	run(t, "the next start reports its timeout", func(b *bed) {
		r := b.begin(0)
		b.abortByHand(r) // what readers see in the end
		b.loseFrom(r, committed)
		die(b)
		b.reopen()
		b.wantLost(b.restart(), "count as aborted in out/0, from offset 0")
		b.ok(b.restart())
	})
}

func TestRepairThatIsKilledAtItsBeginningKeepsTheCommit(t *testing.T) {
	run(t, "the id has a new epoch", func(b *bed) {
		b.lose(committed)
		var saved []byte
		b.fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Err: kerr.InvalidRequest,
			When: func(kmsg.Request) bool { saved, _ = os.ReadFile(b.file); return true }})
		b.wantLost(b.restart(), "writing the marker failed")
		b.reopen()
		b.ok(os.WriteFile(b.file, saved, 0o644))
		b.ok(b.restart())
		b.want("", committed)
	})
}

func TestRepairOfAnotherPartitionWaitsForTheOneThatHasBegun(t *testing.T) {
	run(t, "its leader does not answer", func(b *bed) {
		b.brokers.Written = func() map[string]int32 { return map[string]int32{"out": 2} }
		r := b.begin(0)
		other := &kgo.Record{Topic: "out", Partition: 1}
		b.ok(b.producer.ProduceSync(b.Context(), other).FirstErr())
		b.loseFrom(r, committed)
		b.locked(func() { b.offline, b.isDying = time.Time{}, true })
		b.wantLost(b.restart(), "writing the marker failed")

		// The file also has the commit of out/1, as if both markers had been found lost.
		txn, err := b.brokers.transaction(b.Context(), id)
		b.ok(err)
		b.guard.ledger.entry(partition{"out", 1}).Commit = new(recordOf(other))
		b.guard.save(txn)
		b.locked(func() { b.offline, b.isDying, b.hasSecond = time.Now().Add(2*time.Second), false, true })
		b.ok(b.restart())
		b.want("", committed)
	})
}

func TestRecordAboveTheHighWatermarkIsWaitedFor(t *testing.T) {
	run(t, "aborted", func(b *bed) {
		b.lose(aborted)
		b.locked(func() { b.unreadable = time.Now().Add(2 * time.Minute) })
		b.ok(b.check(time.Hour))
		b.want("", aborted)
	})
}

func TestAbortOfCommittedRecordsIsAnError(t *testing.T) {
	run(t, "the next marker came first", func(b *bed) {
		b.abortByHand(b.begin(0))
		b.end(committed)
		b.timeOut(1)
		b.wantLost(b.check(time.Second), "count as aborted in out/0, from offset 0")
		b.ok(b.restart())
	})
}

func TestHealthyProducerGoesOn(t *testing.T) {
	work := func(b *bed) {
		for _, o := range []outcome{aborted, committed, aborted, aborted, committed, committed} {
			b.begin(0) // fails if a repair has fenced the producer
			if b.end(o); o == aborted {
				b.ok(b.check(time.Second))
			}
		}
		<-time.After(checkEvery)
		b.ok(b.check(time.Second))
		b.begin(0)
		b.ok(b.restart())
		b.want("")
	}
	run(t, "alone", work)
	run(t, "behind an open transaction", func(b *bed) {
		other := b.client(kgo.TransactionalID("app-q-0"))
		b.ok(other.BeginTransaction())
		b.ok(other.ProduceSync(b.Context(), &kgo.Record{Topic: "out"}).FirstErr())
		work(b)
	})
	for key, code := range map[kmsg.Key]*kerr.Error{kmsg.DescribeProducers: kerr.TopicAuthorizationFailed,
		kmsg.DescribeTransactions: kerr.TransactionalIDAuthorizationFailed} {
		run(t, "without "+key.Name(), func(b *bed) {
			b.fake.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Err: code, Count: -1})
			work(b)
		})
	}
	run(t, "slow marker", func(b *bed) {
		b.lose(aborted)
		b.locked(func() { b.state, b.offline = "PrepareAbort", time.Time{} })
		time.AfterFunc(time.Minute, func() { b.locked(func() { b.open = nil }) })
		b.ok(b.check(time.Hour))
		b.want("")
	})
	run(t, "Kafka 4.2 is not asked", func(b *bed) {
		b.fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeProducers}, Err: kerr.LeaderNotAvailable, Count: -1})
		work(b)
	}, kfake.MaxVersions(kversion.V4_2_0()))
}

func TestWaitForALeaderIsNoSignOfWrongResults(t *testing.T) {
	run(t, "abort", func(b *bed) {
		var waits []notice.Notice
		b.brokers.Notice = func(n notice.Notice) { waits = append(waits, n) }
		b.ok(b.restart())
		b.lose(aborted)
		b.ok(b.check(time.Hour))
		isWait := func(n notice.Notice) bool { return strings.Contains(n.Problem, "the worker waits") }
		if !slices.ContainsFunc(waits, isWait) || slices.ContainsFunc(waits, notice.Notice.MeansWrongResults) {
			b.Errorf("got %v, want a notice of the wait, and none of wrong results", waits)
		}
	})
}

func TestWhatCannotBeRepairedHasANotice(t *testing.T) {
	run(t, "no READ", func(b *bed) {
		b.lose(aborted)
		b.fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeProducers}, Err: kerr.TopicAuthorizationFailed, Count: -1})
		time.AfterFunc(time.Second, func() { b.locked(func() { b.open = nil }) })
		b.ok(b.check(time.Hour))
		b.want("grant READ")
	})
	run(t, "the producer is gone", func(b *bed) {
		go Watch(b.Context(), b.brokers, "app-")
		b.lose(committed)
		<-time.After(3*watchEvery + time.Second)
		b.want("(outcome: committed), but is open in out/0")
		b.ok(b.restart())
		<-time.After(watchEvery)
		b.want("", committed)
	})
}
