//go:build scenarios

package cluster

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func entriesOf(ctx context.Context, table Table, prefix string) (map[string]Entry, error) {
	r, err := table.Range(ctx, Written)
	if err != nil {
		return nil, err
	}
	return table.Entries(ctx, r, prefix)
}

func TestTableHasTheLastValueOfEachKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := openVirtual(t)
		table := c.Table("app-facts", "facts")
		must(t, table.Create(t.Context()))
		_, err := table.Write(t.Context(), map[string][]byte{"a/1": []byte("old"), "a/2": []byte("x"), "b/1": []byte("y")})
		must(t, err)
		next, err := table.Write(t.Context(), map[string][]byte{"a/2": nil, "a/1": []byte("new")})
		must(t, err)
		got, err := entriesOf(t.Context(), table, "a/")
		if e := got["a/1"]; err != nil || len(got) != 1 || string(e.Value) != "new" || e.Offset != 3 || next != 5 {
			t.Errorf("got %v, %v, and the next offset %d", got, err, next)
		}
	})
}

// If the table of replayed dead letters counted as empty, all letters would be replayed again.
func TestTableIsEmptyOnlyIfItWasNeverCreated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, fake := openVirtual(t)
		own, other := c.Table("app-facts", "facts"), c.Table("app-facts", "facts")
		if got, err := entriesOf(t.Context(), own, ""); err != nil || len(got) > 0 {
			t.Errorf("before its creation: %v, %v", got, err)
		}
		must(t, own.Create(t.Context()))
		for _, code := range []*kerr.Error{kerr.NotLeaderForPartition, kerr.UnknownTopicOrPartition} {
			cut := fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Count: -1, Err: code})
			if _, err := entriesOf(t.Context(), other, ""); !IsTemporary(err) || IsGone(err) {
				t.Errorf("while the leader says %s: %v", code.Message, err)
			}
			cut.Remove()
		}
		_, err := c.Admin.DeleteTopic(t.Context(), own.Name)
		must(t, err)
		if _, err := entriesOf(t.Context(), own, ""); !IsGone(err) {
			t.Errorf("after its deletion: %v", err)
		}
	})
}

func TestWriteToTableEndsWithItsContextAndFailsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, fake := openVirtual(t)
		table := c.Table("app-facts", "facts")
		must(t, table.Create(t.Context()))
		cut := fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Count: -1, Err: kerr.NotEnoughReplicas})
		other := make(chan error)
		time.AfterFunc(time.Second, func() {
			_, err := table.Write(t.Context(), map[string][]byte{"b": {1}})
			other <- err
		})
		time.AfterFunc(10*time.Second, cut.Remove)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := table.Write(ctx, map[string][]byte{"a": {1}}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		must(t, <-other)
	})
}

func TestNothingIsWrittenToTableAfterTheContextHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := openVirtual(t)
		table := c.Table("app-facts", "facts")
		must(t, table.Create(t.Context()))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := table.Write(ctx, map[string][]byte{"a": {1}}); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
		synctest.Wait()
		must(t, c.Client.Flush(t.Context()))
		if got, err := entriesOf(t.Context(), table, ""); err != nil || len(got) > 0 {
			t.Errorf("the table has %v, %v", got, err)
		}
	})
}

func TestFirstWriteInAnOutagePausesBetweenConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, fake := openVirtual(t)
		table := c.Table("app-facts", "facts")
		must(t, table.Create(t.Context()))
		var refusals atomic.Int32
		var isDown atomic.Bool
		dial := c.Client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
		fake.ControlKey(kmsg.InitProducerID.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			fake.KeepControl()
			isDown.Store(true)
			return nil, errors.New("the broker dies"), true
		})
		writer, err := kgo.NewClient(append(c.Options("writer"),
			kgo.Dialer(func(ctx context.Context, kind, addr string) (net.Conn, error) {
				if isDown.Load() && refusals.Add(1) < 1000 { // else a busy loop would stop the clock
					return nil, errors.New("the certificate has expired")
				}
				return dial(ctx, kind, addr)
			}))...)
		must(t, err)
		defer writer.Close()
		table.Writer = writer
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = table.Write(ctx, map[string][]byte{"a": {1}})
		if n := refusals.Load(); err == nil || n == 0 || n > 100 {
			t.Errorf("%d failed connections in a second; the write gave %v", n, err)
		}
	})
}
