//go:build drills

package drills

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
)

// The tests beside the examples use no real broker. This one runs the programs of a count, a
// window, a join, a deduplication and a sequence.
func TestExamplesRunOnKafka(t *testing.T) {
	c := kafka.Start(t, 1)
	const small, count = `card-events anna {"Kind":"payment","Cents":1}`, "\x00\x00\x00\x00\x00\x00\x00"
	for name, e := range map[string]struct {
		topics string   // the first is the output
		input  []string // topic, key and value
		want   []string
	}{
		"wordcount": {"word-counts lines", []string{"lines k to be to"},
			[]string{count + "\x01", count + "\x01", count + "\x02"}},
		"delays": {"delays-by-hour delays-by-day flights", []string{
			`flights LAX {"Departed":"2001-01-01T08:10:00Z","Delay":5}`,
			`flights LAX {"Departed":"2001-01-01T08:20:00Z","Delay":7}`,
			`flights LAX {"Departed":"2001-01-01T11:00:00Z","Delay":1}`}, []string{`{"Flights":2,"Minutes":12}`}},
		"payments": {"order-status orders payments", []string{`orders 1 {"Customer":"anna","Cents":9}`,
			`payments 1 {"Method":"card","Cents":7}`}, []string{`{"Customer":"anna","Open":2,"Paid":"card"}`}},
		"dedup": {"payments-once payments", []string{`payments s {"ID":"a"}`, `payments s {"ID":"a"}`,
			`payments s {"ID":"b"}`}, []string{`{"ID":"a"}`, `{"ID":"b"}`}},
		"fraud": {"card-alerts card-events", []string{small, small, `card-events anna {"Kind":"payment","Cents":60000}`},
			[]string{`{"Why":"tested with small payments","Shop":"","Cents":60000,"Seconds":2}`}},
	} {
		t.Run(name, func(t *testing.T) {
			d, topics, dir := &drill{T: t}, strings.Fields(e.topics), t.TempDir()
			out, err := exec.Command("go", "build", "-C", "../../examples", "-o", dir, "./"+name).CombinedOutput()
			d.ok(unless(err == nil, "%v\n%s", err, out))
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			d.ok(c.CreateTopics(ctx, 1, topics...))
			client := c.Client(t, kgo.ConsumeTopics(topics[0]), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			defer kadm.NewClient(client).DeleteTopics(t.Context(), topics...) // two examples have "payments"
			for i, line := range e.input {
				f := strings.SplitN(line, " ", 3)
				d.ok(client.ProduceSync(ctx, &kgo.Record{Topic: f[0], Key: []byte(f[1]), Value: []byte(f[2]),
					Timestamp: at(0).Add(time.Duration(i) * time.Second)}).FirstErr())
			}
			cmd := exec.Command(filepath.Join(dir, name))
			cmd.Dir, cmd.Stderr, cmd.Env = dir, t.Output(), []string{"KOLK_BROKERS=" + c.Seeds()[0]}
			p, err := child.Start(cmd)
			d.ok(err)
			defer p.Kill()
			go func() {
				<-p.Done()
				cancel()
			}()
			var got []string
			err = kafka.PollThroughErrors(ctx, client, func() bool { return len(got) >= len(e.want) },
				func(r *kgo.Record) { got = append(got, string(r.Value)) })
			d.ok(errors.Join(unless(slices.Equal(got, e.want), "%s has %q, want %q", topics[0], got, e.want), err))
		})
	}
}
