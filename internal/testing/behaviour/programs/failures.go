//go:build scenarios

package programs

import (
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// drawFailures gives a third of the programs aborted transactions, and a third a restart on an
// empty disk. It has its own random numbers, so that a failure changes nothing else in a program.
func (p *program) drawFailures() {
	r := rand.New(rand.NewPCG(p.Seed, 78))
	p.HasAborts, p.LosesDisk = r.IntN(3) == 0, r.IntN(3) == 0
	if p.HasAborts {
		p.Story += "\ntransactions are aborted"
	}
	if p.LosesDisk {
		// In the middle, there is state to restore, and there are records left that need it.
		p.emptyDiskAt = (p.backlog + len(p.steps)) / 2
		p.Story += fmt.Sprintf("\nthe disk is lost before step %d", p.emptyDiskAt)
	}
}

// abortTransactions makes the broker refuse the offsets of every second transaction of each worker.
// So most records are rolled back once in each task that they reach. A single abort would hit only
// the operators that happen to have work in that moment, and others in each run.
//
// Some programs have hundreds of transactions, and would take several times as long. So after the
// first ones, only every tenth is aborted.
func (r *run) abortTransactions(cluster *kfake.Cluster) {
	const firstOnes = 40
	// Only the broker's goroutine uses these. Their keys are transactional ids.
	commits, lastRequests := make(map[string]int), make(map[string]kmsg.Request)
	cluster.Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable, Count: -1,
		When: func(request kmsg.Request) bool {
			id := request.(*kmsg.TxnOffsetCommitRequest).TransactionalID
			// kfake asks for the group, for each topic and for each partition of a request. If these
			// counted, no commit of ten partitions would ever pass.
			if request != lastRequests[id] {
				lastRequests[id] = request
				commits[id]++
			}
			if commits[id] > firstOnes {
				return commits[id]%10 == 1
			}
			return commits[id]%2 == 1
		},
	})
}

// loseDisk deletes the state directory. An instance that runs is stopped before, and started again.
func (r *run) loseDisk() error {
	wasRunning := r.instance != nil
	if wasRunning {
		time.Sleep(settleTime)
		r.stop()
	}
	err := os.RemoveAll(r.config.StateDir)
	if err != nil {
		return err
	}
	r.observer.noteLostDisk()
	if wasRunning {
		r.start()
	}
	return nil
}
