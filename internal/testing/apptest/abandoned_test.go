//go:build scenarios

package apptest

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The dead instance's transaction has only output, and no committed offset names its producer.
func TestDeadInstanceBlocksNoReader(t *testing.T) {
	t.Parallel()
	copying := func() *topology.Builder {
		b := topology.NewUnordered()
		b.Stream(words).To(texts)
		return b
	}
	for name, instanceID := range map[string]string{"dynamic": "", "static with a new disk": "pod-0"} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
				config := func(commit time.Duration) kolk.Config {
					c := w.Config("app")
					c.CommitEvery, c.TransactionTimeout, c.SessionTimeout = commit, 10*time.Minute, 6*time.Second
					c.InstanceID = instanceID
					return c
				}
				w.version(copying(), config(time.Second), "a=1")
				dead := w.Start(copying(), config(time.Minute)).Ready()
				w.Send("words", "a=2")
				w.Wait(2 * time.Second)
				open, err := w.Admin.ListTransactions(w.T.Context(), nil, []string{"Ongoing"})
				if err != nil || len(open) != 1 {
					w.T.Fatalf("open transactions: %v, %v; want one", open, err)
				}
				dead.Cable.Unplug()

				w.Start(copying(), config(time.Second)).Ready()
				w.Wait(5 * time.Second)
				got := ""
				for _, r := range w.Read("texts") {
					got += string(r.Value)
				}
				if got != "12" {
					w.T.Errorf("a reader sees %q, want 12", got)
				}
			})
		})
	}
}

func TestTakeOverSparesTransactionsOfOthers(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1, "texts": 1}, func(w *World) {
		var others []*kgo.Client
		for _, id := range []string{"app-eu-0123456789abcdef-0", "app-loader-1"} {
			cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
				kgo.TransactionalID(id))
			w.OK(err)
			defer cl.Close()
			w.OK(cl.BeginTransaction())
			w.OK(cl.ProduceSync(w.T.Context(), &kgo.Record{Topic: "texts", Value: []byte(id)}).FirstErr())
			others = append(others, cl)
		}
		w.version(counting(), w.Config("app"), "a=1")
		for _, cl := range others {
			w.OK(cl.EndTransaction(w.T.Context(), kgo.TryCommit))
		}
		if got := len(w.Read("texts")); got != 2 {
			w.T.Errorf("%d records of other producers are committed, want 2", got)
		}
	})
}
