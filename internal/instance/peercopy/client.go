package peercopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

const (
	receiveWithin   = 15 * time.Second // how long a peer may send nothing
	openingPatience = time.Minute      // how long to wait for an owner that opens its task
	askEvery        = 200 * time.Millisecond
)

var errStalled = fmt.Errorf("it has sent nothing for %v", receiveWithin)

// Client copies stores from peers. A nil Client copies nothing.
//
// A task with less than 64 MiB is replayed, and so are stores in memory and global tables. If the
// peer's build lacks a store, that store is read from its changelog, but beyond 100,000 offsets the
// whole task is. A peer that sends nothing for 15 s has failed. So dropped packets delay readiness
// by that time, and a proxy that answers 503 delays it by a minute.
type Client struct {
	HTTP *serve.Client
	// Peers returns the other instances that may have the stores of a task, the preferred one first.
	Peers    func(sub *graph.Sub, partition int32) []state.Owner
	Observer *report.Status
}

// Close closes idle connections.
func (c *Client) Close() {
	if c != nil {
		c.HTTP.Close()
	}
}

// Options has what differs between a task and a standby.
type Options struct {
	// Waiting ends the wait for a busy peer, but no download.
	Waiting context.Context
	// Patience is how long to wait for peers that send other copies.
	Patience time.Duration
	// Progress, if it is set, is called for each request, and whenever bytes have come.
	Progress func()
}

// Fill copies a peer's stores into a replica that was just opened, if it is empty. A failed copy is
// no error. With isClosed, the caller must read the offsets again, and then reopen the replica.
func (c *Client) Fill(ctx context.Context, r *replica.Replica, o Options) (isClosed bool, err error) {
	if c == nil || len(c.Peers(r.Sub, r.Partition)) == 0 {
		return false, nil
	}
	if isWanted, err := r.WantsCopy(); !isWanted {
		return false, err
	}
	t := &transfer{Client: c, Options: o, replica: r, began: time.Now(), hasFailed: make(map[string]bool)}
	for t.askPeers(ctx) && retry.Sleep(o.Waiting, askEvery) {
	}
	if t.now.Done {
		r.Logger.Info("copied the stores from a peer", "from", t.now.From, "bytes", t.now.Bytes,
			"took", time.Since(t.began).Round(time.Millisecond))
		r.EndCopy()
		return true, nil
	}
	t.now.Failure = cmp.Or(strings.Join(t.failures, "; "), "the task has moved")
	t.report()
	if err := cmp.Or(ctx.Err(), o.Waiting.Err()); err != nil {
		return false, err
	}
	r.Logger.Info("no copy from a peer; the stores are read from the changelogs", "reason", t.now.Failure)
	if t.hasWritten {
		r.EndCopy()
	}
	return t.hasWritten, nil
}

// transfer is one call of Fill.
type transfer struct {
	*Client
	Options
	replica    *replica.Replica
	began      time.Time
	now        report.Copy
	hasFailed  map[string]bool // by process
	failures   []string
	hasWritten bool // to the store
}

func (t *transfer) report() {
	t.now.Task = t.replica.Sub.TaskID(t.replica.Partition)
	t.Observer.Copy(t.now)
	if t.Progress != nil {
		t.Progress()
	}
}

// askPeers tries each peer that has not failed, and reports whether to ask again.
func (t *transfer) askPeers(ctx context.Context) (isAnyBusy bool) {
	for _, peer := range t.Peers(t.replica.Sub, t.replica.Partition) {
		if t.hasFailed[peer.Process] || t.Waiting.Err() != nil {
			continue
		}
		t.now = report.Copy{From: peer.Process}
		t.report()
		err := t.copyFrom(ctx, peer.URL)
		switch {
		case err == nil:
			t.now.Done = true
			t.report()
			return false
		case time.Since(t.began) < t.patienceWith(err):
			isAnyBusy = true
		default:
			t.hasFailed[peer.Process] = true
			t.failures = append(t.failures, fmt.Sprintf("instance %s: %v", peer.Process, err))
		}
	}
	return isAnyBusy
}

func (t *transfer) patienceWith(err error) time.Duration {
	if refusal, ok := errors.AsType[*serve.StatusError](err); ok {
		switch refusal.Status {
		case http.StatusTooManyRequests:
			return t.Patience
		case http.StatusServiceUnavailable:
			return openingPatience
		}
	}
	return 0
}

func (t *transfer) copyFrom(ctx context.Context, base string) error {
	if base == "" {
		return errors.New("it has no address; set its HTTP.URL")
	}
	r := t.replica
	query := url.Values{"application": {r.App}, "partition": {fmt.Sprint(r.Partition)}, "store": storesOnDisk(r.Sub)}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(receiveWithin, func() { cancel(errStalled) })
	defer stall.Stop()
	resp, err := t.HTTP.Get(ctx, base, Path+"?"+query.Encode())
	if err == nil {
		defer resp.Body.Close()
		err = t.receive(&download{from: resp.Body, stall: stall})
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

func (t *transfer) receive(body *download) error {
	d, err := diskimage.ReadDescription(body)
	if err != nil {
		return err
	}
	if err := t.replica.CheckImage(d.Data); err != nil {
		return fmt.Errorf("its copy cannot be used: %w", err)
	}
	t.now.Total, t.hasWritten = d.Size(), true
	body.count = func(n int) {
		t.now.Bytes += int64(n)
		t.report()
	}
	return t.replica.Install(d, body)
}

// download is a response whose reads time out. The time between them is not the peer's.
type download struct {
	from  io.Reader
	stall *time.Timer
	count func(n int) // may be nil
}

// Read implements io.Reader.
func (d *download) Read(b []byte) (int, error) {
	d.stall.Reset(receiveWithin)
	n, err := d.from.Read(b)
	d.stall.Stop()
	if d.count != nil {
		d.count(n)
	}
	return n, err
}
