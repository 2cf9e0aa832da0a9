//go:build scenarios

package verbs_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

var cutoverSeeds = flag.Int("dualrun.seeds", 1, "how often instances are disturbed in a cut-over and on the way back")

// disturbedShop has two instances of each version.
type disturbedShop struct {
	*dualrunShop
	instances [4]*apptest.Instance
	isSlow    [4]atomic.Bool
}

func (s *disturbedShop) launch(i int) {
	shop := shoptest.Shop{Peek: func(shoptest.Event) {
		if s.isSlow[i].Swap(false) {
			<-time.After(4 * time.Second)
		}
	}}
	s.instances[i] = s.Start(shop.Builder(), s.World.Config([]string{"shop", dualrunName}[i/2]))
}

// disturb waits for some steps of the cut-over, and hits an instance.
func (s *disturbedShop) disturb(rng *rand.Rand) {
	i, last := rng.IntN(4), ""
	r := s.instances[i]
	for steps, until := 1+rng.IntN(6), time.Now().Add(3*time.Second); steps > 0 && time.Now().Before(until); {
		<-time.After(time.Millisecond)
		if now := fmt.Sprint(r.App.Health().Pauses); now != last {
			last, steps = now, steps-1
		}
	}
	switch rng.IntN(3) {
	case 0:
		s.isSlow[i].Store(true)
	case 1:
		r.Cable.Unplug()
		<-time.After(time.Duration(rng.IntN(25)) * time.Second)
		r.Cable.Plug()
	case 2:
		if err := r.Stop(); err != nil {
			s.T.Error(err)
		}
		s.launch(i)
	}
}

func TestCutoverSurvivesFaultsOfInstances(t *testing.T) {
	t.Parallel()
	for seed := range tier.Seeds(uint64(*cutoverSeeds)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			dualrunWorld(t, 2, func(shop *dualrunShop) {
				s, rng := &disturbedShop{dualrunShop: shop}, rand.New(rand.NewPCG(seed, 0))
				for i := range s.instances {
					if i == 2 {
						s.ok("dualrun", "start", "v2", "--execute")
					}
					s.launch(i)
					s.Wait(3 * time.Second)
				}
				for _, back := range []string{"--back=false", "--back"} {
					s.underLoad(200*time.Millisecond, func() {
						args := []string{"dualrun", "cutover", "v2", back, "--execute"}
						var fault sync.WaitGroup
						fault.Go(func() { s.disturb(rng) })
						o := s.call(s.T.Context(), args...)
						if fault.Wait(); o.code != 0 {
							t.Log(o.stderr)
							s.ok(args...)
						}
					})
					s.hasEachResultOnce()
				}
			})
		})
	}
}
