//go:build brokers

package versions

import (
	"crypto/rand"
	"errors"
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/chaos"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var versions = flag.String("versions", "", "of Kafka, with commas, for the demo, the kill test and ACLs")

func TestMain(m *testing.M) {
	chaos.Child()
	os.Exit(m.Run())
}

func TestVersion(t *testing.T) {
	cfg := kafka.Config{SASL: true, Properties: map[string]string{"log.retention.bytes": "268435456000"}}
	eachVersion(t, *versions, cfg, func(t *testing.T, c *kafka.Cluster, version string) {
		t.Run("demo", func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "go", "run", "-C", "../../examples", "./flights", "-kafka", c.Seeds()[0])
			if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "equal to batch") {
				t.Errorf("%v\n%s", err, out)
			}
		})
		t.Run("kill", func(t *testing.T) {
			result, err := chaos.Run(t.Context(), chaos.Options{Seeds: c.Seeds(), Application: "kill", Job: "count",
				Guarantee: chaos.ExactlyOnce, Faults: 3, Seed: 1, Rate: 200, Dir: t.TempDir(),
				Kinds: []chaos.Kind{chaos.Kill, chaos.KillBlank}})
			if t.Log(result); err != nil || !result.Equal() {
				t.Error("not equal to the batch: ", err)
			}
		})
		t.Run("ACLs", func(t *testing.T) { withACLs(newBed(t, c), version) })
	})
}

// withACLs runs an application with the least ACLs that docs/security.md allows, on brokers that
// refuse old timestamps. Each start has an empty disk, and finds the open transaction of a dead
// instance.
func withACLs(b *bed, version string) {
	ctx, in, out := b.Context(), "in-"+b.name, "out-"+b.name
	limit := "message.timestamp.before.max.ms"
	ofTopics := limit
	if version < "4" {
		limit = "message.timestamp.difference.max.ms"
	}
	if version < "3.6" { // later, topics inherit the brokers' old setting as the new one
		ofTopics = limit
	}
	altered, err := b.adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log." + limit, Value: new("3600000")}})
	b.ok(err)
	b.ok(altered[0].Err)
	created, err := b.adm.CreateTopics(ctx, 1, 1, map[string]*string{ofTopics: new("86400000")}, in, out)
	b.ok(errors.Join(err, created.Error()))
	b.grant(in, out)
	login := b.user(version)
	declare := func(x *topology.Builder) {
		x.Stream(texts(in)).Repartition("again").GroupByKey().
			Reduce("all", store.FiniteKeys(100), func(all, v string) string { return all + v }).To(texts(out))
	}
	c := kolk.Config{Brokers: []string{b.cluster.Nodes()[0].SASLAddr}, Kafka: []kgo.Opt{login("")},
		CommitEvery: 100 * time.Millisecond}
	for i, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.ExactlyOnce, kolk.AtLeastOnce} {
		b.send(in, 10*i, 10*i+10, time.Now().Add(-2*time.Hour))
		c.Guarantee, c.StateDir = guarantee, b.TempDir()
		for range 2 { // the second start looks at the markers of the first
			app, stop := b.start(c, declare)
			b.ok(app.WaitReady(ctx))
			b.expect(out, 10*i+10)
			if h := app.Health(); h.Degraded() {
				b.Errorf("start %d: %v", i, h.Notices)
			}
			b.ok(stop())
		}
		dead := b.cluster.Client(b, kgo.TransactionalID(b.name+"-dead-0"), kgo.TransactionTimeout(10*time.Minute))
		b.ok(dead.BeginTransaction())
		b.ok(dead.ProduceSync(ctx, &kgo.Record{Topic: b.name + "-all-changelog", Key: []byte("25")}).FirstErr())
	}
	c.Kafka = []kgo.Opt{login("typo")}
	app, stop := b.start(c, declare)
	if app.WaitReady(ctx) == nil || !errors.Is(stop(), kerr.SaslAuthenticationFailed) {
		b.Errorf("with a wrong password: %v", stop())
	}
}

// user returns the option to log in as kafka.User, with a suffix to the password.
func (b *bed) user(version string) func(suffix string) kgo.Opt {
	if version < "3.5" { // KRaft has no SCRAM yet
		return func(suffix string) kgo.Opt {
			return kgo.SASL(plain.Auth{User: kafka.User, Pass: kafka.User + suffix}.AsMechanism())
		}
	}
	password := rand.Text()
	done, err := b.adm.AlterUserSCRAMs(b.Context(), nil,
		[]kadm.UpsertSCRAM{{User: kafka.User, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
	b.ok(errors.Join(err, done.Error()))
	return func(suffix string) kgo.Opt {
		return kgo.SASL(scram.Auth{User: kafka.User, Pass: password + suffix}.AsSha512Mechanism())
	}
}

func (b *bed) grant(in, out string) {
	acl := func(p kadm.ACLPattern, ops ...kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:" + kafka.User).AllowHosts("*").ResourcePatternType(p).Operations(ops...)
	}
	for _, a := range []*kadm.ACLBuilder{
		acl(kadm.ACLPatternLiteral, kadm.OpRead, kadm.OpDescribeConfigs).Topics(in),
		acl(kadm.ACLPatternLiteral, kadm.OpWrite, kadm.OpDescribeConfigs).Topics(out),
		acl(kadm.ACLPatternPrefixed, kadm.OpCreate, kadm.OpRead, kadm.OpWrite, kadm.OpDelete, kadm.OpAlterConfigs).
			Topics(b.name + "-"),
		acl(kadm.ACLPatternLiteral, kadm.OpRead).Groups(b.name),
		acl(kadm.ACLPatternPrefixed, kadm.OpWrite).TransactionalIDs(b.name + "-"),
	} {
		done, err := b.adm.CreateACLs(b.Context(), a)
		b.ok(err)
		b.ok(done[0].Err)
		b.until("an ACL", func() bool {
			found, err := b.adm.DescribeACLs(b.Context(), a)
			return err == nil && len(found) > 0 && len(found[0].Described) > 0
		})
	}
}
