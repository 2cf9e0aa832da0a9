package instance

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/markers"
)

// A start needs neither every broker nor the coordinators of surplus ids, so its waits end.
const listWithin, surplusWithin = 5 * time.Second, 30 * time.Second

// endSurplus repairs and ends the transactions of workers that only a former process with this
// state directory had. Other instances spare them, because their ids are those of a member.
func (in *Instance) endSurplus() {
	env := in.env
	if env.Guarantee != exactlyonce.ExactlyOnce {
		return
	}
	ctx, cancel := context.WithTimeout(env.Context, surplusWithin)
	defer cancel()
	brief, cancel := context.WithTimeout(ctx, listWithin)
	defer cancel()
	listed, err := env.Cluster.Admin.ListTransactions(brief, nil, nil)
	if err != nil && env.Context.Err() == nil {
		env.Log.Info("cannot look for all transactions of former workers; open ones end by their timeout", "error", err)
	}
	var all sync.WaitGroup
	for id, txn := range listed { // of the brokers that have answered
		i, err := strconv.Atoi(id[strings.LastIndexByte(id, '-')+1:])
		if err != nil || i < in.cfg.Workers || id != env.TransactionalID(i) {
			continue
		}
		all.Go(func() {
			_, err := markers.Open(ctx, env.Cluster.Markers(), id, env.Dir.MarkersFile(i))
			// A fence could abort an unfinished repair, and would keep an unused id from expiring.
			if err == nil && txn.State == "Ongoing" {
				_, err = env.Cluster.Fencer.FenceID(ctx, id)
			}
			if err != nil && env.Context.Err() == nil {
				env.Log.Error("cannot settle the last transaction of a former worker; run `doctor`",
					"transactional_id", id, "error", err)
			}
		})
	}
	all.Wait()
}
