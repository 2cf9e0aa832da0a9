//go:build scenarios

package verbs_test

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// offlineBinary returns a program that knows no broker.
func offlineBinary(t *testing.T, declare func() *topology.Builder) binary {
	return binary{t: t, Service: verbs.Service{
		Config:   kolk.Config{Application: "shop", Memory: 32 << 20},
		Topology: func(*registry.Registry) (*topology.Topology, error) { return declare().Build() },
	}}
}

func TestTopicsAreThoseThatAStartCreates(t *testing.T) {
	t.Parallel()
	shop := shoptest.Shop{}
	var listed struct{ Topics []admin.Declared }
	offlineBinary(t, shop.Builder).ok("topics", "--partitions", "2", "-o", "json").decode(&listed)
	apptest.Run(t, shop.Topics(2), func(w *apptest.World) {
		c := w.Config("shop")
		c.InternalTopics.Config = nil
		w.Start(shop.Builder(), c).Ready()
		found, err := w.Admin.ListTopics(w.T.Context())
		w.OK(err)
		var names []string
		for _, want := range listed.Topics {
			names = append(names, want.Name)
			if n := len(found[want.Name].Partitions); n != int(want.Partitions) {
				w.T.Fatalf("%+v has %d partitions", want, n)
			}
			for name, value := range w.Fake.TopicInfo(want.Name).Configs {
				if want.Config[name] != *value {
					w.T.Errorf("%s has %s=%s", want.Name, name, *value)
				}
			}
		}
		if slices.Sort(names); !slices.Equal(names, found.Names()) {
			w.T.Errorf("listed %v, created %v", names, found.Names())
		}
	})
}

func TestTopicsListsTheACLsOfEachRole(t *testing.T) {
	t.Parallel()
	b := offlineBinary(t, shoptest.Shop{}.Builder)
	b.Config.OnDecodeError = topology.DeadLetter("dead")
	b.ok("topics", "--application", "eu", "--security-protocol", "SASL_SSL").says("dead dead letters",
		"eu-totals-changelog changelog as upstream cleanup.policy=compact", "message.timestamp.type=CreateTime",
		"topic events literal WRITE", "App.Send", "topic dead literal WRITE", "topic totals literal READ", "transactional-id eu- prefixed WRITE")
	b.ok("topics", "--acls", "read", "-o", "csv").says("group,shop,literal,DESCRIBE,")
	b.exits(verbs.Usage, "topics", "--acls", "all").says("give run, read or write")
}
