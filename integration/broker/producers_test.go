package broker_test

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type account struct {
	Bank string `json:"bank"`
	ID   int    `json:"id"`
}

// Each topic has rows for the ids below accounts, and then tombstones for those below closed.
const accounts, closed = 24, 4 // too few for a refusal

// writeAccounts writes three topics, whose names end with the program that encodes or sends the keys.
func writeAccounts(t *testing.T, c *kafka.Cluster, prefix string) {
	run := func(input, name string, args ...string) string {
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v: %v\n%s\n.ci/tools kcat python3 installs the programs", cmd, err, &stderr)
		}
		return string(out)
	}
	kcat := func(topic, lines string, args ...string) {
		run(lines, "kcat", append(args, "-P", "-Z", "-K", "|", "-b", strings.Join(c.Seeds(), ","), "-t", prefix+topic)...)
	}
	var lines string
	var messages []*sarama.ProducerMessage
	for i := range accounts + closed {
		key, value := fmt.Sprintf(`{"bank":"Zürich","id":%d}`, i%accounts), ""
		m := &sarama.ProducerMessage{Topic: prefix + "sarama", Key: sarama.StringEncoder(key)}
		if i < accounts {
			value = fmt.Sprint(i, ";")
			m.Value = sarama.StringEncoder(value)
		}
		lines, messages = lines+key+"|"+value+"\n", append(messages, m)
	}
	kcat("kcat", lines)
	kcat("python", run(lines, "python3", "-X", "utf8", "-c", `
import json, sys
for line in sys.stdin:
    key, value = line.split("|")
    print(json.dumps(dict(reversed(json.loads(key).items()))), value, sep="|", end="")
`), "-X", "partitioner=murmur2_random")

	config := sarama.NewConfig()
	config.Producer.Return.Successes, config.Net.MaxOpenRequests = true, 1
	producer, err := sarama.NewSyncProducer(c.Seeds(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if err := producer.SendMessages(messages); err != nil {
		t.Fatal(err)
	}
}

func TestTopicsOfOtherProducersAreJoinedAndQueried(t *testing.T) {
	t.Parallel()
	c := kafka.Shared(t)
	prefix, bound := c.Name(t)+".", store.FiniteKeys(accounts)
	if err := c.CreateTopics(t.Context(), 3, prefix+"kcat", prefix+"sarama", prefix+"python"); err != nil {
		t.Fatal(err)
	}
	writeAccounts(t, c, prefix)
	topic := func(name string) topology.Topic[account, string] {
		return topology.NewTopic(prefix+name, serde.JSON[account](), serde.String())
	}
	both := func(l, r string) string { return l + r }
	same := func(k account, _ string) (account, bool) { return k, true }

	t.Run("remedy", func(t *testing.T) {
		t.Parallel()
		remedies := ""
		isNamed := func(name string) bool {
			return strings.Contains(remedies, "add .Repartitioned() to the Topic of "+prefix+name+";")
		}
		join := func() (*topology.Builder, []accountRows) {
			b := topology.NewUnordered()
			table := func(name string) topology.Table[account, string] {
				if isNamed(name) {
					return b.Table(name, topic(name).Repartitioned(), bound)
				}
				return b.Table(name, topic(name), bound)
			}
			k, s, p := table("kcat"), table("sarama"), table("python")
			return b, []accountRows{{k.Store(), 1}, {s.Store(), 1}, {p.Store(), 1},
				{k.Join(s, both).Join(p, both).Stored("all").Store(), 3}}
		}
		b, stores := join()
		runUntil(t, b, func(app *kolk.App) error {
			if remedies = fmt.Sprint(app.Health().Notices); !isNamed("kcat") || !isNamed("sarama") || !isNamed("python") {
				return fmt.Errorf("notices: %s", remedies)
			}
			return findAccounts(t, app, stores[:3]...)
		})
		b, stores = join()
		runUntil(t, b, func(app *kolk.App) error { return findAccounts(t, app, stores...) })
	})
	t.Run("partitioners", func(t *testing.T) {
		t.Parallel()
		b := topology.NewUnordered()
		global := b.GlobalTable("python", topic("python"), bound)
		joined := b.Table("left", topic("python"), bound).
			JoinForeign("k", b.Table("kcat", topic("kcat").PartitionedAs(topology.Librdkafka), bound), same, both).
			JoinForeign("s", b.Table("sarama", topic("sarama").PartitionedAs(topology.Sarama), bound), same, both)
		stores := []accountRows{{global.Store(), 1}, {joined.Stored("all").Store(), 3}}
		runUntil(t, b, func(app *kolk.App) error { return findAccounts(t, app, stores...) })
	})
}

// accountRows is a store whose rows are joined from some topics.
type accountRows struct {
	store  store.KeyValueHandle[account, string]
	topics int
}

func findAccounts(t *testing.T, app *kolk.App, stores ...accountRows) error {
	for i, s := range stores {
		for id := range accounts {
			v, ok, err := app.Store(s.store).Get(t.Context(), account{"Zürich", id})
			if err != nil || ok != (id >= closed) || ok && v != strings.Repeat(fmt.Sprint(id, ";"), s.topics) {
				return fmt.Errorf("store %d, id %d: %q, %v, %v", i, id, v, ok, err)
			}
		}
	}
	return nil
}

// runUntil runs a new application until check passes.
func runUntil(t *testing.T, b *topology.Builder, check func(*kolk.App) error) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	app, done := start(ctx, t, kafka.Shared(t), kafka.Shared(t).Name(t), t.TempDir(), b)
	wait.For{What: "the application"}.Require(t, func() error {
		err := check(app)
		if err == nil {
			return nil
		}
		select {
		case ended := <-done: // at the latest when ctx ends
			return wait.Abort(fmt.Errorf("%w; Run has returned %v", err, ended))
		default:
			return err
		}
	})
	stop()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}
