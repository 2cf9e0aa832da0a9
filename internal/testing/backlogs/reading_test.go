//go:build scenarios

package backlogs

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

func (j *job) discard() { j.source().Filter(func(_, _ string) bool { return false }).To(live) }

func TestFetchesRunAhead(t *testing.T) {
	run(t, apptest.Link{RoundTrip: 80 * ms}, 2, 5*time.Microsecond, func(j *job) {
		j.config.Guarantee = kolk.AtLeastOnce // no commit is due
		j.fill(250_000, 100)
		j.discard()
		j.start()
		j.await(30_000) // one task may start before the first commit of the other
		if share := j.busyShare(time.Second); share < 0.97 {
			t.Errorf("the worker is busy for %.2f of its time", share)
		}
	})
}

func TestPlainBacklogIsFetchedOnce(t *testing.T) {
	for _, partitions := range []int32{1, 2, 8} {
		run(t, replicated, partitions, ms/10, func(j *job) {
			const n = 120_000
			j.discard()
			j.Start(j.b, j.config).Ready()
			j.Wait(time.Second) // each task that starts makes the client discard its fetch
			j.fill(n, 100)
			j.await(n)
			if j.fetched.Load() != n {
				t.Errorf("%d partitions: %d records were fetched, want %d", partitions, j.fetched.Load(), n)
			}
		})
	}
}

func TestTinyRecordsCountAgainstMemory(t *testing.T) {
	run(t, replicated, 1, ms/10, func(j *job) {
		j.config.Memory = 16 << 20 // 2 MiB for queues
		j.config.Kafka = append(j.config.Kafka, kgo.FetchMaxPartitionBytes(64<<10))
		j.fill(60_000, 1)
		j.discard()
		j.start()
		for range 20 {
			j.Wait(100 * ms)
			// The client has one fetch of about 6,000.
			if waiting := j.fetched.Load() - j.processed.Load(); waiting > 17_000 {
				t.Fatalf("%d records wait", waiting)
			}
		}
	})
}

func TestAlignmentSetsNoCeiling(t *testing.T) {
	for _, isOrdered := range []bool{false, true} {
		run(t, replicated, 2, time.Microsecond, func(j *job) {
			const n = 600_000
			if isOrdered {
				j.b = topology.NewStrict(0)
			}
			j.fill(n, 1)
			j.windows()
			j.start()
			var took time.Duration
			commits, _ := j.during(func() { took = j.await(n) })
			t.Logf("ordered: %v; %v, %d commits", isOrdered, took, commits)
			if took > 1200*ms || commits > 20 { // a fetch that lacks a resumed partition adds half a second
				t.Error("want at most 1.2 s and 20 commits")
			}
			j.Wait(time.Second)
			results := j.Read("out")
			if len(results) < 10*(n/1000-2) {
				t.Errorf("only %d windows have closed", len(results))
			}
			for _, r := range results {
				if count := binary.BigEndian.Uint64(r.Value); count != 10 {
					t.Fatalf("a window of key %s has %d records, want 10", r.Key, count)
				}
			}
		})
	}
}

func TestWindowsOnHistoryHardlyWait(t *testing.T) {
	for _, isOrdered := range []bool{false, true} {
		run(t, replicated, 4, 20*time.Microsecond, func(j *job) {
			j.config.Workers = 2
			if isOrdered {
				j.b = topology.NewStrict(0)
			}
			j.fill(600_000, 1)
			j.windows()
			j.start()
			if share := j.busyShare(5*time.Second) / 2; share < 0.8 {
				t.Errorf("ordered: %v; the workers are busy for %.2f of their time", isOrdered, share)
			}
		})
	}
}

// Each record that is read ahead of the slowest partition may open a window.
func TestSourcesShareTheirAllowance(t *testing.T) {
	run(t, replicated, 5, 20*time.Microsecond, func(j *job) {
		j.config.Memory = 32 << 20 // for 65,536 records ahead
		now := time.Now()
		j.SendN(300_000, func(i int) *kgo.Record {
			r := &kgo.Record{Topic: "in", Key: []byte("slow"), Value: []byte{1}, Timestamp: now.Add(-24 * time.Hour)}
			if i < 160_000 {
				r.Partition, r.Key, r.Timestamp = int32(1+i%4), []byte("k"), now.Add(-time.Hour)
			}
			return r
		})
		j.windows()
		j.start()
		j.await(180_000)
		offsets, err := j.Admin.FetchOffsets(j.T.Context(), "app")
		j.OK(err)
		for p := range int32(4) {
			if o, _ := offsets.Lookup("in", 1+p); o.At < 11_000 || o.At > 65_536/5+1 {
				t.Errorf("partition %d is %d records ahead", 1+p, o.At)
			}
		}
		j.await(300_000)
	})
}

// These records take forty times as much memory in a queue as in a fetch.
func TestCompressedBacklogIsFetchedOnce(t *testing.T) {
	run(t, replicated, 4, ms/50, func(j *job) {
		const n = 400_000
		j.discard()
		j.config.Memory = 64 << 20
		producer, err := kgo.NewClient(kgo.SeedBrokers(j.Fake.ListenAddrs()...), kgo.Dialer(j.Net.DialContext),
			kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ProducerBatchMaxBytes(64<<10))
		j.OK(err)
		defer producer.Close()
		value := make([]byte, 100)
		for i := range n {
			producer.Produce(j.T.Context(), &kgo.Record{Topic: "in", Key: []byte{byte(i)}, Value: value}, nil)
		}
		j.OK(producer.Flush(j.T.Context()))
		j.start()
		j.await(n)
		if times := float64(j.fetched.Load()) / n; times > 1.15 {
			t.Errorf("a record was fetched %.2f times", times)
		}
	})
}
