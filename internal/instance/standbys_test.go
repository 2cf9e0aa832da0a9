//go:build scenarios

package instance

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/rebalance"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kfake"
)

// An instance without tasks has a standby, which has nothing to write for a day.
func TestStandbyCountsForMemtablesAndKeepsItsDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var vn kfake.VirtualNetwork
		fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(vn.Listen),
			kfake.SeedTopics(1, "texts"), kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
		if err != nil {
			t.Fatal(err)
		}
		defer fake.Close()
		b := topology.NewUnordered()
		b.Stream(texts).GroupByKey().Count("counts", store.FiniteKeys(10))
		in := start(t, b, reporttest.New(), t.TempDir(), &vn, fake.ListenAddrs())
		defer in.Stop(true)
		<-time.After(5 * time.Second)
		r := in.replica(rebalance.TaskID{})
		in.tasks.standbys.Keep(rebalance.TaskID{}, r, false, true)
		in.Revoked(nil)
		for _, standbys := range []int{1, 0} {
			<-time.After(5500 * time.Millisecond)
			dir, old := in.env.TaskDir(r.Sub, 0), time.Now().Add(-2*statedir.UnusedLife)
			files, _ := filepath.Glob(dir + "/*")
			for _, f := range append(files, dir, dir+".reach") {
				if err := os.Chtimes(f, old, old); err != nil {
					t.Fatal(err)
				}
			}
			in.removeUnused()
			if _, err := os.Stat(dir); (err == nil) != (standbys == 1) || in.StatefulTasks() != standbys {
				t.Errorf("with %d standbys, %d share the memtables; the directory: %v", standbys, in.StatefulTasks(), err)
			}
			in.tasks.standbys.Retain(nil, nil)
		}
	})
}
