package pause

import (
	"context"
	"crypto/rand"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Role says whether an application writes the real outputs. It is in the same partition as the
// pauses, so no instance sees the end of a cut-over's pause before its new role.
//
// Each has a key "role/<generation>/<random>". The first record of the highest generation holds.
type Role struct {
	Generation int `json:"-"` // 0 if there is no record
	IsLive     bool
	IsStarted  bool   // the state is complete
	Of         string `json:",omitzero"` // the application from which a dual run was started
	// Heir is the only application that may become live, with its generation HeirGeneration.
	Heir           string   `json:",omitzero"`
	HeirGeneration int      `json:",omitzero"`
	Pause          string   `json:",omitzero"` // id of the pause in which it has given up the outputs, or got them
	Between        []string `json:",omitzero"` // the real outputs that it reads
	Unchecked      []string `json:",omitzero"` // the stores that the cut-over to Heir could not compare
	// Starts has the offsets of outputs from which on both versions can be compared.
	Starts Offsets `json:",omitzero"`
	// Copied is the time of the savepoint from which a dual run was started.
	Copied time.Time `json:",omitzero"`
	// AlwaysCut is set if the outputs have never come to it, or to a giver before it, without a cut.
	// Release 598abfd leaves it out, since it does not keep track of that.
	AlwaysCut bool `json:",omitzero"`

	key string
}

// HeirIn returns Role.Heir, given the entries of a control topic.
func HeirIn(entries map[string]cluster.Entry) string { return roleOf(entries, false).Heir }

func roleOf(entries map[string]cluster.Entry, isDual bool) Role {
	var r Role
	for key, e := range entries {
		var n int
		if !strings.HasPrefix(key, rolePrefix) {
			continue
		}
		fmt.Sscanf(key, rolePrefix+"%d/", &n)
		if n > r.Generation || n == r.Generation && e.Offset < entries[r.key].Offset {
			r.Generation, r.key = n, key
		}
	}
	if r.Generation == 0 {
		r.IsLive, r.IsStarted, r.AlwaysCut = !isDual, !isDual, true
	} else if json.Unmarshal(entries[r.key].Value, &r) != nil {
		r.IsLive, r.IsStarted = false, false
	}
	return r
}

// Role returns the present role.
func (c *Client) Role(ctx context.Context) (Role, error) {
	err := c.read(ctx)
	entries, _ := c.log.Entries()
	return roleOf(entries, graph.IsDual(c.cluster.Application)), err
}

// SetRole replaces the role of a generation. It fails if another client has done so first.
func (c *Client) SetRole(ctx context.Context, generation int, r Role) (Role, error) {
	key := fmt.Sprint(rolePrefix, generation+1, "/", rand.Text()[:10])
	if err := c.log.Put(ctx, map[string]any{key: r}); err != nil {
		return r, err
	}
	entries, _ := c.log.Entries()
	if r = roleOf(entries, graph.IsDual(c.cluster.Application)); r.key != key {
		return r, fmt.Errorf("another dualrun command has changed %s meanwhile; let it end, and run this one again",
			c.cluster.Application)
	}
	c.role.Store(&r)
	return r, nil
}

// ErrRetired means that an application has given the real outputs to another version.
var ErrRetired = errors.New("was cut over to another version")

// Retired returns ErrRetired with its remedy, or nil.
func (r *Role) Retired(app string) error {
	if r.Heir == "" {
		return nil
	}
	return fmt.Errorf("%s %w; for the real outputs and the present state, give --application %s", app, ErrRetired, r.Heir)
}

// Heir is the application for which another one has given up the real outputs.
type Heir struct {
	Name string // empty unless the other one is retired
	// IsPending is set while a cut-over from or to the other one has not let its heir write yet.
	IsPending bool
	// Doubt says why it is not known whether the cut-over has finished.
	Doubt error
}

// IsFinal reports whether the cut-over is known to have finished.
func (h Heir) IsFinal() bool { return h.Name != "" && !h.IsPending && h.Doubt == nil }

// Retired is Role.Retired with this heir.
func (h Heir) Retired(app string) error { return (&Role{Heir: h.Name}).Retired(app) }

// FindHeir is LastHeir for the present role. The error is that of the application's own role.
func FindHeir(ctx context.Context, c *cluster.Cluster, within time.Duration) (Heir, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	role, err := RoleIn(ctx, c)
	return LastHeir(ctx, c, role), err
}

// LastHeir follows the outputs of a retired application through later moves, as far as the roles
// can be read.
func LastHeir(ctx context.Context, c *cluster.Cluster, r Role) (h Heir) {
	for asked := []string{c.Application}; r.Heir != "" && !slices.Contains(asked, r.Heir); {
		isFirst := h.Name == ""
		h.Name, asked = r.Heir, append(asked, r.Heir)
		next, err := RoleOf(ctx, c, h.Name)
		if err != nil && isFirst {
			h.Doubt = fmt.Errorf("it is not known whether %s has taken the real outputs over: %w", h.Name, err)
		}
		if err != nil || r.HeirGeneration == next.Generation+1 {
			h.IsPending = err == nil && isFirst
			return h
		}
		r = next
	}
	h.IsPending = r.Heir == c.Application
	return h
}

// RoleIn reads the role of an application once.
func RoleIn(ctx context.Context, c *cluster.Cluster) (Role, error) {
	client := NewClient(c)
	defer client.Close()
	return client.Role(ctx)
}

// RoleOf reads the role of another application in the cluster, with clients of its own.
func RoleOf(ctx context.Context, c *cluster.Cluster, app string) (Role, error) {
	cfg := c.Config
	cfg.Application, cfg.IsReadOnly = app, true
	other, err := cluster.New(cfg)
	if err != nil {
		return Role{}, err
	}
	defer other.Close()
	return RoleIn(ctx, other)
}

// RanWithoutRestore reports whether an application has state that does not go back to a restore,
// with which every dual run begins.
func RanWithoutRestore(ctx context.Context, c *cluster.Cluster) (bool, error) {
	all, err := c.Committed(ctx, false)
	if err != nil || slices.ContainsFunc(all, isRestored) {
		return false, err
	}
	return c.HasState(ctx, all)
}

func isRestored(o cluster.Offset) bool {
	return o.Meta.RestoredAt() > 0 || o.Meta.Lock() != ""
}

// ReservesNames is set in programs that have the verb dualrun. There, a first start under the name
// of a dual run has come too early. Other programs may have such a name by chance.
var ReservesNames bool

// IsDual is graph.IsDual, except for an application that has its name from an earlier release.
func IsDual(ctx context.Context, cfg cluster.Config) (bool, error) {
	if !graph.IsDual(cfg.Application) {
		return false, nil
	}
	cfg.IsReadOnly, cfg.Graph = true, new(graph.Graph)
	c, err := cluster.Open(ctx, cfg)
	if err != nil {
		return true, err
	}
	defer c.Close()
	all, err := c.Committed(ctx, false)
	if err != nil || len(all) == 0 && ReservesNames || slices.ContainsFunc(all, isRestored) {
		return true, err
	}
	var r Role
	err = c.Retry(ctx, "role", func() (err error) {
		r, err = RoleIn(ctx, c)
		return err
	})
	if errors.Is(err, control.ErrHidden) {
		err = nil
	}
	return r.Generation > 0, err
}
