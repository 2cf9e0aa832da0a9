package pause

import (
	"context"
	"crypto/rand"
	"encoding/json/v2"
	"fmt"
	"strings"

	"github.com/kolkstreams/kolk/internal/control"
	"github.com/kolkstreams/kolk/internal/engine"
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
	Pause          string   `json:",omitzero"` // id of the pause in which it has given up the outputs
	Between        []string `json:",omitzero"` // the real outputs that it reads
	// Starts has the offsets of outputs from which on both versions can be compared.
	Starts Offsets `json:",omitzero"`

	key string
}

func roleOf(entries map[string]control.Entry, app string) Role {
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
		r.IsLive, r.IsStarted = !engine.IsDual(app), !engine.IsDual(app)
	} else if json.Unmarshal(entries[r.key].Value, &r) != nil {
		r.IsLive, r.IsStarted = false, false
	}
	return r
}

// Role returns the present role.
func (c *Client) Role(ctx context.Context) (Role, error) {
	err := c.log.Retry(ctx)
	entries, _ := c.log.Entries()
	return roleOf(entries, c.conn.Application), err
}

// SetRole replaces the role of a generation. It fails if another client has done so first.
func (c *Client) SetRole(ctx context.Context, generation int, r Role) (Role, error) {
	key := fmt.Sprint(rolePrefix, generation+1, "/", rand.Text()[:10])
	if err := c.log.Put(ctx, map[string]any{key: r}); err != nil {
		return r, err
	}
	entries, _ := c.log.Entries()
	if r = roleOf(entries, c.conn.Application); r.key != key {
		return r, fmt.Errorf("another dualrun command has changed %s meanwhile; let it end, and run this one again",
			c.conn.Application)
	}
	return r, nil
}
