package scale

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"time"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/contract"
)

const peerTrial, plainCopy = "peer", "peer/plain copy"

func asPeer(c bench.Contender, role string) bench.Contender {
	return c.With([]string{contract.PeerVariable + "=" + role})
}

func (t *turn) hasPeer() bool {
	return t.has(peerTrial) && t.product == bench.Kolk && t.first == "restore"
}

// peer measures a plain copy of the process's files, and then a second instance that copies them.
func (t *turn) peer() {
	dir := filepath.Join(t.scratch, "copy")
	for _, copyTo := range []func(dir string) error{t.copyPlainly, t.warmUpPeer} {
		t.settle()
		if t.ctx.Err() == nil {
			t.check(errors.Join(os.Mkdir(dir, 0o755), copyTo(dir), os.RemoveAll(dir)))
		}
	}
}

// copyPlainly downloads the tables from Go's file server, one at a time.
func (t *turn) copyPlainly(dir string) error {
	server := httptest.NewServer(http.FileServer(http.Dir(t.job.StateDir)))
	defer server.Close()
	began := time.Now()
	err := fs.WalkDir(os.DirFS(t.job.StateDir), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".sst" {
			return err
		}
		return download(server, path, dir)
	})
	t.note(plainCopy, Figures{seconds: time.Since(began).Seconds(), stateMiB: bench.DiskMB(dir)})
	return err
}

func download(server *httptest.Server, path, dir string) error {
	resp, err := server.Client().Get(server.URL + "/" + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("copy %s: %s; raise -time, so that compactions end first", path, resp.Status)
	}
	f, err := os.CreateTemp(dir, "")
	if err != nil {
		return err
	}
	_, err = io.Copy(f, resp.Body)
	return errors.Join(err, f.Sync(), f.Close())
}

// warmUpPeer starts an instance that needs all tasks: half as warm-ups, and half as standbys.
func (t *turn) warmUpPeer(dir string) (err error) {
	flags := t.job.Flags
	flags.StateDir = dir
	limit, cancel := context.WithTimeout(t.ctx, 10*time.Minute)
	defer cancel()
	began := time.Now()
	p, err := asPeer(t.contender, contract.Receiver).Start(flags)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Kill()) }()
	peak := bench.WatchAnon(p.Pid())
	defer peak()
	select {
	case _, isWarm := <-p.Events():
		if !isWarm {
			return p.Ended()
		}
	case <-limit.Done():
		return context.Cause(limit)
	}
	f := Figures{seconds: time.Since(began).Seconds(), stateMiB: bench.DiskMB(dir), peakMiB: peak()}
	late := p.WaitRunning(limit)
	t.stage(250 * t.partitions) // half of their results come from the copy
	t.release()
	_, f[cpu], err = p.End()
	t.note(peerTrial, f)
	return cmp.Or(late, err)
}
