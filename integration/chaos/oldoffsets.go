package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/internal/testing/oldoffsets"
)

// oldOffsets stops all instances, and starts them with earlier offsets for the tasks whose state
// has changed. Then it puts the right offsets back, as a coordinator does that loads them again.
func (r *run) oldOffsets() (string, error) {
	r.fleet.later.Wait()
	earlier, err := r.offsets(false)
	if err != nil {
		return "", err
	}
	time.Sleep(r.between(time.Second, 3*time.Second))
	members := r.fleet.free()
	for _, m := range members {
		err = errors.Join(err, r.withLeaders(m.Quit))
	}
	latest, fetchErr := r.offsets(true)
	if err != nil || fetchErr != nil {
		return "", errors.Join(err, fetchErr)
	}
	var old, right []kadm.OffsetResponse
	err = r.insist("the changelogs", func() (err error) {
		old, err = oldoffsets.Overtaken(r.ctx, earlier, kgo.SeedBrokers(r.Seeds...))
		return err
	})
	for _, o := range old {
		right = append(right, latest[o.Topic][o.Partition])
	}
	err = errors.Join(err, r.swapOffsets(right, old))
	for _, m := range members {
		err = errors.Join(err, r.fleet.restart(m, r.random.IntN(2) == 0))
	}
	d := r.between(2*r.Session, 4*r.Session)
	time.Sleep(d)
	what := fmt.Sprintf("%d offsets were old for %v, and %d tasks ran", len(old), d.Round(time.Second), r.fleet.tasks())
	return what, errors.Join(err, r.swapOffsets(old, right))
}

// outageWithOffsets is an outage of the only broker. After a slow restart it can answer with old
// offsets, and the tasks would wait for ever. The run then does what docs/requirements.md tells an
// operator: it restarts the broker.
func (r *run) outageWithOffsets(k Kind, n *kafka.Node, down time.Duration) (string, error) {
	before, err := r.offsets(false)
	if err != nil {
		return "", err
	}
	what, err := r.outage(k, n, down)
	if err != nil {
		return "", err
	}
	after, err := r.offsets(false)
	if err != nil {
		return "", err
	}
	old := countOlder(after, before)
	if old == 0 {
		return what, nil
	}
	again, err := r.outage(BrokerStop, n, 0)
	return fmt.Sprintf("%s; %d offsets were old or missing, so it was restarted: %s", what, old, again), err
}

// countOlder returns how many offsets of earlier are missing in later, or are lower there.
func countOlder(later, earlier kadm.OffsetResponses) (n int) {
	earlier.Each(func(o kadm.OffsetResponse) {
		now, isFound := later.Lookup(o.Topic, o.Partition)
		if !isFound || now.At < o.At {
			n++
		}
	})
	return n
}

// insist repeats f, since another run may have killed a broker.
func (r *run) insist(what string, f func() error) error {
	return wait.For{What: what, Limit: 2 * patience, Every: 200 * time.Millisecond}.Until(r.ctx, f)
}

func (r *run) offsets(stable bool) (all kadm.OffsetResponses, err error) {
	ctx := r.ctx
	if stable {
		ctx = kadm.RequireStable(ctx)
	}
	err = r.insist("the committed offsets", func() (err error) {
		all, err = r.adm.FetchOffsets(ctx, r.Application)
		return cmp.Or(err, all.Error())
	})
	return all, err
}

// swapOffsets commits to in place of from. An attempt whose response was lost is not repeated,
// because tasks may have committed since.
func (r *run) swapOffsets(from, to []kadm.OffsetResponse) error {
	if len(from) == 0 {
		return nil
	}
	return r.insist("the offsets to be replaced", func() error {
		all, err := r.adm.FetchOffsets(kadm.RequireStable(r.ctx), r.Application)
		now, ok := all.Lookup(from[0].Topic, from[0].Partition)
		if err != nil || now.Err != nil || !ok {
			return cmp.Or(err, now.Err, errors.New("an offset is missing"))
		}
		if now.Metadata != from[0].Metadata {
			return nil
		}
		return oldoffsets.Commit(r.ctx, r.Application, to, kgo.SeedBrokers(r.Seeds...))
	})
}
