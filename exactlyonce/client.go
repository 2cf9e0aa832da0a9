package exactlyonce

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// options returns the options of the worker's client: first defaults, then the caller's options,
// then those that the cycle depends on. Later options override earlier ones.
func (d *Driver) options(hasVersion2 bool) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.ProducerLinger(10 * time.Millisecond), // Flush does not wait for the linger
		kgo.MaxBufferedRecords(1 << 20),           // so high that only the bytes limit the buffer
		kgo.MaxBufferedBytes(64 << 20),
		kgo.ProducerBatchCompression(kgo.Lz4Compression(), kgo.NoCompression()),
		kgo.RetryBackoffFn(backoff),
		// The broker refuses a batch while it writes the last transaction's markers, or if the
		// leader has moved. The client then waits for new metadata before it tries again. With the
		// client's default of 5 s, commits would take seconds.
		kgo.MetadataMinAge(20 * time.Millisecond),
		// Some brokers do not know a new topic for a while. With the minimum age above, 250 retries
		// take about 5 s. This is less than the limit of a flush, so writing to a deleted topic
		// fails with an error that names the topic.
		kgo.UnknownTopicRetries(250),
	}
	opts = append(opts, d.cfg.Client...)
	// Not the client's newest versions: hand-made requests would send new fields with their defaults.
	versions := kversion.V4_4_0()
	versions.SetMaxKeyVersion(int16(kmsg.AddPartitionsToTxn), 3) // only brokers may use versions 4 and above
	if d.cfg.TopicID == nil {
		versions.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 9)
		versions.SetMaxKeyVersion(int16(kmsg.OffsetFetch), 9)
		versions.SetMaxKeyVersion(int16(kmsg.TxnOffsetCommit), 5)
	}
	if !hasVersion2 { // version 5 tells the broker that the producer uses transaction.version 2
		versions.SetMaxKeyVersion(int16(kmsg.TxnOffsetCommit), 4)
	}
	opts = append(opts,
		kgo.MaxVersions(versions),
		kgo.WithHooks(&d.connections),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), // tasks set the partition
		kgo.RequiredAcks(kgo.AllISRAcks()),
	)
	if d.cfg.Guarantee == ExactlyOnce {
		opts = append(opts, kgo.TransactionalID(d.cfg.TransactionalID), kgo.TransactionTimeout(d.cfg.Timeout))
	}
	return opts
}

// backoff returns the pause before the n-th retry of a request: 20 ms, then twice as long each
// time, up to 1 s. Up to a fifth is subtracted at random, so that workers do not retry at the same
// moment.
func backoff(n int) time.Duration {
	d := time.Second
	if n < 7 {
		d = 20 * time.Millisecond << max(n-1, 0)
	}
	d = min(d, time.Second)
	return d - rand.N(d/5)
}

// reopen replaces the client with a new one. Once InitProducerID is answered, the previous
// transaction of the transactional id is committed or aborted. The broker also refuses all requests
// of the old client from then on.
func (d *Driver) reopen(ctx context.Context) (err error) {
	if err = d.newClient(true); err != nil || d.cfg.Guarantee == AtLeastOnce {
		return err
	}
	if d.m.hasVersion2, err = hasVersion2(ctx, d.cl); err != nil {
		return err
	}
	if !d.m.hasVersion2 { // the versions of a client cannot be changed
		if err = d.newClient(false); err != nil {
			return err
		}
	}
	_, _, err = d.cl.ProducerID(ctx)
	return err
}

func (d *Driver) newClient(hasVersion2 bool) error {
	if d.cl != nil {
		d.cl.Close()
	}
	cl, err := kgo.NewClient(d.options(hasVersion2)...)
	if err != nil {
		return fmt.Errorf("%w: %w", errOptions, err)
	}
	d.cl = cl
	return nil
}

// hasVersion2 reports whether the cluster has transaction.version 2 or above.
func hasVersion2(ctx context.Context, cl *kgo.Client) (bool, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "kolk", "1"
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return false, err
	}
	if resp == nil {
		return false, errors.New("no answer to ApiVersions")
	}
	for _, f := range resp.FinalizedFeatures {
		if f.Name == "transaction.version" {
			return f.MaxVersionLevel >= 2, nil
		}
	}
	return false, nil
}
