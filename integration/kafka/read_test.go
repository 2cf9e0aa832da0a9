package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newTopic returns a topic of one partition, and a context that bounds the test.
func newTopic(t *testing.T) (context.Context, *kafka.Cluster, string) {
	c := kafka.Shared(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx, c, c.Topic(t, c.Name(t), 1)
}

func TestReadAllGivesWhatIsCommittedAndNotDeleted(t *testing.T) {
	ctx, c, topic := newTopic(t)
	expect := func(want string) {
		t.Helper()
		got := ""
		must(t, kafka.ReadAll(ctx, c.Seeds(), topic, func(r *kgo.Record) error {
			got += string(r.Value)
			return nil
		}))
		if got != want {
			t.Errorf("read %q, want %q", got, want)
		}
	}
	produce(ctx, t, c.Client(t), topic, "deleted")
	_, err := kadm.NewClient(c.Client(t)).DeleteRecords(ctx, kadm.Offsets{topic: {0: {Topic: topic, At: 1}}})
	must(t, err)
	expect("")

	cl := c.Client(t, kgo.TransactionalID(topic))
	for _, value := range []string{"a", "aborted", "b", "aborted"} {
		must(t, cl.BeginTransaction())
		produce(ctx, t, cl, topic, value)
		must(t, cl.EndTransaction(ctx, value != "aborted"))
	}
	expect("ab")
}

func TestReadAllWaitsForAnOpenTransaction(t *testing.T) {
	ctx, c, topic := newTopic(t)
	plain, open := c.Client(t), c.Client(t, kgo.TransactionalID(topic))
	produce(ctx, t, plain, topic, "before")
	must(t, open.BeginTransaction())
	produce(ctx, t, open, topic, "aborted")
	produce(ctx, t, plain, topic, "hidden")
	var got []string
	must(t, kafka.ReadAll(ctx, c.Seeds(), topic, func(r *kgo.Record) error {
		got = append(got, string(r.Value))
		if len(got) == 1 {
			return open.EndTransaction(ctx, kgo.TryAbort)
		}
		return nil
	}))
	if fmt.Sprint(got) != "[before hidden]" {
		t.Errorf("read %v, want the records around the transaction", got)
	}
}

func TestReadAllEndsAtTheFirstRefusedRecord(t *testing.T) {
	ctx, c, topic := newTopic(t)
	produce(ctx, t, c.Client(t), topic, "a", "b")
	refused := errors.New("refused")
	err := kafka.ReadAll(ctx, c.Seeds(), topic, func(*kgo.Record) error { return refused })
	if !errors.Is(err, refused) || !strings.HasPrefix(err.Error(), topic+"/0@0:") {
		t.Errorf("%v, want the refusal of offset 0", err)
	}
}

func TestOnlyPollThroughErrorsOutlastsAFailedFetch(t *testing.T) {
	ctx, c, topic := newTopic(t)
	cl := c.Client(t, kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(7)}}))
	if _, err := kafka.ReadAtLeast(ctx, cl, 1); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Fatalf("%v, want the error of the fetch", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fetches := 0
	err := kafka.PollThroughErrors(ctx, cl, func() bool {
		fetches++
		if fetches == 3 {
			cancel()
		}
		return false
	}, func(*kgo.Record) {})
	if fetches != 3 || !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("%v after %d fetches, want their error after 3", err, fetches)
	}
}
