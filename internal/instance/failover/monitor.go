package failover

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	// refusedWithin is how long after a broken connection a refused one counts. The first attempt is
	// not enough: the kernel may close the listener of a dying process last.
	refusedWithin = 2 * time.Second
	// The pause between two requests doubles within these limits.
	firstPause, longestPause = 5 * time.Millisecond, time.Minute
	// removeEvery limits the harm of a network that makes living owners look dead.
	removeEvery = time.Minute
	// remembered is how many removed owners a Monitor would recognize.
	remembered = 64
)

// Owner is an instance that runs tasks whose standbys are here.
type Owner struct{ Process, URL string }

// Config is what a Monitor needs.
type Config struct {
	Client *serve.Client
	// IsCovered reports whether all stateful tasks of a process have warm standbys.
	IsCovered func(process string) bool
	// Remove removes a member from the group.
	Remove func(ctx context.Context, member string) error
	Notice func(notice.Notice)
	Log    *slog.Logger
}

// Monitor watches owners, and removes those that die.
type Monitor struct {
	cfg  Config
	ctx  context.Context
	stop context.CancelFunc

	mu        sync.Mutex
	watches   map[Owner]watch
	removed   []string // incarnations
	removedAt time.Time
}

// watch controls the goroutine of one owner.
type watch struct {
	cancel   context.CancelFunc
	assigned chan struct{}
}

// NewMonitor returns a Monitor that works until ctx ends.
func NewMonitor(ctx context.Context, cfg Config) *Monitor {
	m := &Monitor{cfg: cfg, watches: make(map[Owner]watch)}
	m.ctx, m.stop = context.WithCancel(ctx)
	return m
}

// Follow sets the owners to watch. Call it with each assignment.
func (m *Monitor) Follow(owners []Owner) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for owner, w := range m.watches {
		if !slices.Contains(owners, owner) {
			w.cancel()
			delete(m.watches, owner)
			continue
		}
		select {
		case w.assigned <- struct{}{}:
		default:
		}
	}
	for _, owner := range owners {
		if _, isWatched := m.watches[owner]; !isWatched {
			ctx, cancel := context.WithCancel(m.ctx)
			w := watch{cancel: cancel, assigned: make(chan struct{}, 1)}
			m.watches[owner] = w
			go m.run(ctx, owner, w.assigned)
		}
	}
}

// run keeps a request to an owner open until ctx ends.
func (m *Monitor) run(ctx context.Context, owner Owner, assigned <-chan struct{}) {
	var suspect identity // the last line of the last response
	var brokeAt time.Time
	for pause := firstPause; ctx.Err() == nil; pause = min(2*pause, longestPause) {
		began := time.Now()
		last, err := m.listen(ctx, owner)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			suspect, brokeAt = last, time.Now()
			if time.Since(began) >= time.Second { // else a proxy that cuts each response would get a flood
				pause = firstPause
			}
		case isRefused(err) && suspect.Member != "" && time.Since(brokeAt) <= refusedWithin:
			m.remove(suspect)
			suspect = identity{}
		}
		retry := time.After(pause)
		if isDeclined(err) {
			// Only a restart changes that answer, and an assignment follows each restart.
			retry, suspect = nil, identity{}
			m.cfg.Log.Info("cannot watch an instance; if it dies, its standbys wait for the session timeout",
				"process", owner.Process, "error", err,
				"remedy", "point its HTTP.URL at its built-in server, HTTP.Listen; see docs/scaling.md#failover")
		}
		select {
		case <-ctx.Done():
		case <-retry:
		case <-assigned:
			pause = firstPause
		}
	}
}

var (
	errForeign = errors.New("its URL leads to another instance or handler")
	errNoLine  = errors.New("the response has ended before its first line")
)

// listen reads a response until it ends or breaks off, and returns its last line.
func (m *Monitor) listen(ctx context.Context, owner Owner) (identity, error) {
	resp, err := m.cfg.Client.Get(ctx, owner.URL, Path)
	if err != nil {
		return identity{}, err
	}
	defer resp.Body.Close()
	var last identity
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		last = identity{}
		err := json.Unmarshal(lines.Bytes(), &last)
		if err != nil || last.Process != owner.Process {
			return identity{}, errForeign
		}
		m.stopIfRemoved(last)
	}
	if last.Process == "" {
		return identity{}, errNoLine
	}
	return last, nil
}

func isRefused(err error) bool {
	const onWindows = syscall.Errno(10061) // WSAECONNREFUSED
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, onWindows)
}

// isDeclined reports whether the owner has no Beacon, or denies access to it.
func isDeclined(err error) bool {
	if status, ok := errors.AsType[*serve.StatusError](err); ok {
		return status.Status < http.StatusInternalServerError
	}
	return errors.Is(err, errForeign)
}

// remove removes an owner that seems dead, or logs why it stays.
func (m *Monitor) remove(dead identity) {
	const stays = "an instance seems dead; its tasks wait for its restart or the session timeout"
	log := m.cfg.Log.With("process", dead.Process, "member", dead.Member)
	if !m.cfg.IsCovered(dead.Process) { // a restart with its disk is quicker than a restore
		log.Info(stays, "reason", "not all of them are known to have a warm standby")
		return
	}
	isAllowed := m.recordRemoval(dead)
	if !isAllowed {
		log.Info(stays, "reason", "this instance has removed a member within the last minute")
		return
	}
	err := m.cfg.Remove(m.ctx, dead.Member)
	if err != nil {
		log.Info(stays, "error", err)
		return
	}
	log.Info("removed an instance from the group, because its process is gone")
}

// recordRemoval returns false if the last removal is too recent.
func (m *Monitor) recordRemoval(dead identity) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.removedAt) < removeEvery {
		return false
	}
	m.removedAt = time.Now()
	m.removed = append(m.removed, dead.Incarnation)
	m.removed = m.removed[max(0, len(m.removed)-remembered):]
	return true
}

// stopIfRemoved ends the Monitor for good if it has taken a living owner for dead.
func (m *Monitor) stopIfRemoved(alive identity) {
	m.mu.Lock()
	wasRemoved := slices.Contains(m.removed, alive.Incarnation)
	m.mu.Unlock()
	if !wasRemoved {
		return
	}
	m.stop()
	m.cfg.Notice(notice.Notice{Kind: notice.FalseFailover, Subject: "failover",
		Problem: fmt.Sprintf("instance %s refused connections and was taken for dead, but it is alive; results are "+
			"not affected, and the standbys here now wait for the session timeout", alive.Process),
		Remedy: "let HTTP.URL lead straight to each instance, without a proxy, and restart this instance"})
}
