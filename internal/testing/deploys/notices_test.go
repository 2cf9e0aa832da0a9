//go:build scenarios

package deploys

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestUpdatesThatAreTakenForEventsHaveANotice(t *testing.T) {
	const deletes, updates = "leaves out deletes", "intermediate results"
	counted := func(b *topology.Builder, bound store.Bound) topology.Table[string, int64] {
		return b.Stream(topic("in")).GroupByKey().Count("n", bound)
	}
	sum := func(s topology.WindowStream[string, int64]) {
		s.SelectKey(func(window.Key[string], int64) string { return "all" }).GroupByKey().
			Reduce("sum", few, func(a, b int64) int64 { return a + b })
	}
	for name, c := range map[string]struct {
		want    string
		declare job
	}{
		"another key": {deletes, func(b *topology.Builder) { tickets(b).Stream().SelectKey(byValue).ToTable("t", few) }},
		"TTL":         {deletes, func(b *topology.Builder) { counted(b, store.TTL(time.Hour)).Stream().ToTable("t", few) }},
		"filter": {deletes, func(b *topology.Builder) {
			counted(b, few).Filter(func(_ string, n int64) bool { return n < 3 }).Stream().ToTable("t", few)
		}},
		"no deletes":     {"", func(b *topology.Builder) { counted(b, few).OnCommit().Stream().ToTable("t", few) }},
		"sum of updates": {updates, func(b *topology.Builder) { sum(hourly(b, 0).Stream()) }},
		"sum of finals":  {"", func(b *topology.Builder) { sum(hourly(b, 0).Final()) }},
		"count of edits": {"", func(b *topology.Builder) { tickets(b).Stream().GroupByKey().Count("edits", few) }},
	} {
		inWorld(t, name, func(w *world) {
			w.deploy(c.declare)
			for _, text := range []string{deletes, updates} {
				w.expectText(w.notices().Infos, text, text == c.want)
			}
		})
	}
}

func copying(to string) job { return func(b *topology.Builder) { b.Stream(topic("in")).To(topic(to)) } }

func (w *world) sendAt(at time.Time) {
	w.OK(w.Client.ProduceSync(w.T.Context(),
		&kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte("v"), Timestamp: at}).FirstErr())
	w.Wait(15 * time.Second)
}

// logOf returns a letter for each offset of a topic: m for a marker, and r for a record.
func (w *world) logOf(topic string) (letters string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.ConsumeTopics(topic), kgo.KeepControlRecords())
	w.OK(err)
	defer client.Close()
	for int64(len(letters)) < w.Fake.PartitionInfo(topic, 0).HighWatermark {
		for _, r := range client.PollFetches(w.T.Context()).Records() {
			letters += map[bool]string{true: "m", false: "r"}[r.Attrs.IsControl()]
		}
	}
	return letters
}

// integration/retention shows that brokers keep the results after such a marker.
func TestOldResultsFollowARecentMarker(t *testing.T) {
	for name, settings := range map[string][]string{
		"expiring":    {"retention.ms", "120000"},
		"unlimited":   {"retention.ms", "-1"},
		"largest":     {"retention.ms", "9223372036854775807"},
		"compacted":   {"retention.ms", "120000", "cleanup.policy", "compact"},
		"append time": {"retention.ms", "120000", "message.timestamp.type", "LogAppendTime"},
	} {
		inWorld(t, name, func(w *world) {
			w.Create("copy", 1, settings...)
			w.deploy(copying("copy"))
			w.sendAt(time.Now().Add(-50 * time.Second))
			w.sendAt(time.Now().Add(-70 * time.Second))
			w.sendAt(time.Now().Add(-time.Hour)) // the marker is still recent
			w.Wait(5 * time.Second)
			w.sendAt(time.Now().Add(-time.Hour))
			want := "rm rm rm rm"
			if name == "expiring" {
				want = "rm mrm rm mrm"
			}
			if got := w.logOf("copy"); got != strings.ReplaceAll(want, " ", "") {
				w.T.Errorf("the topic has %s, want %s", got, want)
			}
			w.expectText(w.notices().Infos, "retention of output", false)
		})
	}
}

func TestOldResultWaitsForItsMarker(t *testing.T) {
	inWorld(t, "no coordinator for a minute", func(w *world) {
		w.Create("copy", 1, "retention.ms", "3600000")
		w.deploy(copying("copy"))
		until := time.Now().Add(time.Minute)
		w.Fake.ControlKey(kmsg.InitProducerID.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			req := r.(*kmsg.InitProducerIDRequest)
			resp := req.ResponseKind().(*kmsg.InitProducerIDResponse)
			resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code
			isMarker := req.TransactionalID != nil && strings.HasSuffix(*req.TransactionalID, "-marker")
			return resp, nil, isMarker && time.Now().Before(until)
		})
		w.sendAt(time.Now().Add(-2 * time.Hour))
		w.Wait(2 * time.Minute)
		if got := w.logOf("copy"); got != "mrm" {
			w.T.Errorf("the topic has %s, want mrm", got)
		}
		w.expectText(w.notices(), "retention of output", false)
	})
}

func TestExpiredResultHasANoticeUnderAtLeastOnce(t *testing.T) {
	inWorld(t, "expired", func(w *world) {
		w.Create("copy", 1, "retention.ms", "3600000")
		c := w.Config("app")
		c.Guarantee = kolk.AtLeastOnce
		w.running = w.Start(builder(copying("copy")), c).Ready()
		w.sendAt(time.Now().Add(-50 * time.Minute))
		w.expectText(w.notices().Infos, "retention of output", false)
		w.sendAt(time.Now().Add(-70 * time.Minute))
		w.expectText(w.notices().Infos, "retention of output copy", true)
	})
}

func TestSecondsTakenForMillisecondsHaveANotice(t *testing.T) {
	inWorld(t, "until corrected", func(w *world) {
		w.deploy(copying("out"))
		w.sendAt(time.UnixMilli(time.Now().Unix()))
		w.expectText(w.notices().Infos, "seconds were taken", true)
		w.sendAt(time.Now())
		w.expectText(w.notices(), "seconds were taken", false)
	})
}

func TestPlaceholderOfDebeziumHasANotice(t *testing.T) {
	inWorld(t, "JSON", func(w *world) {
		w.deploy(func(b *topology.Builder) {
			b.Stream(topology.JSONTopic[map[string]string]("in")).To(topology.JSONTopic[map[string]string]("out"))
		})
		w.send("in", `a={"text":"long"}`)
		w.expectText(w.notices(), "placeholder", false)
		w.send("in", `a={"text":"__debezium_unavailable_value"}`)
		w.expectText(w.notices().Infos, "placeholder", true)
	})
}

func TestRefusedCodecNamesTheSetting(t *testing.T) {
	inWorld(t, "produce", func(w *world) {
		w.send("in", "k=v")
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.UnsupportedCompressionType, Count: -1})
		w.expectText(w.Start(builder(copying("out")), w.Config("app")).Failed(), "compression.type=none", true)
	})
}
