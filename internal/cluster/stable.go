package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/notice"
)

// timeoutsLate is how long after its timeout a transaction may stay open: by default brokers look
// for such transactions every 10 s.
const timeoutsLate = 15 * time.Second

// StableOffsets reads the committed offsets of a task's inputs, and waits until no transaction
// holds them. The former owner of the task may have died in a transaction. kolk ends that
// transaction: it finds the producer by the task's changelogs, or by the metadata of the last
// offset.
func (c *Cluster) StableOffsets(ctx context.Context, task string, inputs,
	changelogs []exactlyonce.TopicPartition) (*Offsets, error) {
	if c.IsReadOnly {
		return c.Offsets(ctx, true)
	}
	c.sweep()
	began, logged := time.Now(), false
	subject := "inputs of task " + task
	defer c.Notice(notice.End(subject))
	got, err := exactlyonce.StableOffsets(ctx, c.Client, c.Application, inputs, exactlyonce.StableOptions{
		TopicID: c.Topics.ID,
		Fence: func(ctx context.Context, unstable map[exactlyonce.TopicPartition]exactlyonce.CommittedOffset) error {
			if time.Since(began) >= c.TransactionTimeout+timeoutsLate {
				// Neither a fence nor the timeout has ended it. More fences would only hit producers that have
				// gone on.
				c.Notice(notice.Notice{Kind: notice.HeldOffsets, Task: task, Subject: subject,
					Problem: "a transaction that does not end holds their offsets",
					Remedy: "look for a hanging transaction on __consumer_offsets with the command `doctor`, " +
						"which can end it by its true outcome, or with kafka-transactions.sh find-hanging; " +
						"if the brokers lost its commit marker (KAFKA-20734), an abort makes its records count twice " +
						"until the application is reset; the task starts after kafka-transactions.sh abort"})
				return nil
			}
			fenced, err := c.Fencer.Fence(ctx, changelogs)
			if err == nil && len(fenced) == 0 {
				fenced, err = c.fenceLast(ctx, unstable, began)
			}
			if !logged || len(fenced) > 0 || err != nil {
				logged = true
				c.Log.Info("offsets are held by an open transaction", "task", task, "partitions", len(unstable), "fenced", fenced,
					"error", err)
			}
			return err
		},
		Report: func(err error) { c.Log.Debug("reading committed offsets failed; trying again", "error", err) },
	})
	if err != nil {
		return nil, err
	}
	return c.newOffsets(ctx, got)
}

// fenceLast ends the transactions of the producers that committed the offsets last. A task without
// stores has no changelog that would name its producer.
//
// One fence of a producer is enough for all tasks that have waited since before, at began. If their
// offsets are still held, then by another producer, which died in its first transaction with them.
// A member of the group is not fenced, because it ends its own transactions. If each new owner
// fenced it, it would end with exactlyonce.ErrSharedID.
func (c *Cluster) fenceLast(ctx context.Context, unstable map[exactlyonce.TopicPartition]exactlyonce.CommittedOffset,
	began time.Time) (fenced []string, err error) {
	var faults []error
	for _, offset := range unstable {
		m, err := meta.DecodeMeta(offset.Metadata)
		if id := m.TransactionalID; err != nil || id == "" || c.isOfMember(id) || c.fenced.since(id, began) {
			continue
		}
		done, err := c.Fencer.FenceID(ctx, m.TransactionalID)
		if err != nil {
			faults = append(faults, fmt.Errorf("fence producer %s: %w", m.TransactionalID, err))
		}
		if done {
			c.fenced.add(m.TransactionalID)
			fenced = append(fenced, m.TransactionalID)
		}
	}
	return fenced, errors.Join(faults...)
}

func (c *Cluster) isOfMember(transactionalID string) bool {
	return slices.ContainsFunc(c.Members(), func(process string) bool {
		return strings.HasPrefix(transactionalID, c.Fencer.Prefix+process+"-")
	})
}

// fencings says when producers were last fenced by their transactional ids.
type fencings struct {
	mu sync.Mutex
	at map[string]time.Time

	sweeps atomic.Int64 // calls of sweep that wait for a look
}

func (f *fencings) add(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at == nil {
		f.at = make(map[string]time.Time)
	}
	f.at[id] = time.Now()
}

func (f *fencings) since(id string, at time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.at[id].After(at)
}
