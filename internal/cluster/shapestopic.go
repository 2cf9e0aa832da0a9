package cluster

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/notice"
)

// shapesTopic is the compacted topic with the JSON types of the stores, as far as it was read. If
// the brokers refuse the topic, or it has no leader, the application runs without it.
type shapesTopic struct {
	Table
	turn chan struct{} // has an element while the fields below are used; held during requests

	isOff  bool
	id     [16]byte
	next   int64
	shapes map[string]map[string]shapeRecord // by "<changelog>/<partition>/", then by id of the shape
}

// shapeRecord is the value of a record with the key "<changelog>/<partition>/<id of the shape>".
type shapeRecord struct {
	Version int    `json:"version"`
	Log     string `json:"log"` // topic id of the changelog: after a reset, the record does not count
	upgrade.Shape
}

const shapeVersion = 1

// decodeShape returns false for a tombstone, and for a value of an unknown layout.
func decodeShape(value []byte) (r shapeRecord, ok bool) {
	if json.Unmarshal(value, &r) != nil || r.Version != shapeVersion {
		return r, false
	}
	return r, !slices.ContainsFunc(slices.Concat(r.Keys, r.Values), func(t *shape.Type) bool { return !t.IsValid() })
}

// openShapesTopic finds or creates the topic, and reads it.
func (c *Cluster) openShapesTopic(ctx context.Context) (*shapesTopic, error) {
	t := &shapesTopic{Table: c.shapesTable(), turn: make(chan struct{}, 1), next: changelog.FromStart,
		shapes: make(map[string]map[string]shapeRecord)}
	t.isFound = true
	err := t.try(ctx, func(ctx context.Context) error {
		found, err := c.ensure(ctx, []changelog.Spec{t.Spec})
		if t.id = found[t.Name].ID; err == nil && len(found) > 0 {
			err = t.read(ctx)
		}
		return err
	})
	if IsGone(err) {
		return nil, err // a broker does not know the new topic yet
	}
	return t, t.without(err)
}

func (t *shapesTopic) lock() (unlock func()) {
	t.turn <- struct{}{}
	return func() { <-t.turn }
}

// shapesPatience is how long each of the two attempts of try lasts. Both fit into connectWithin.
const shapesPatience = 20 * time.Second

var errShapesAway = errors.New("the topic does not answer, although a broker does")

// try calls f until it has a lasting result. It returns errShapesAway if only the topic is away:
// its one partition must not hold up the tasks of all others. The second attempt is for an outage
// of all brokers that ends with the first.
func (t *shapesTopic) try(ctx context.Context, f func(context.Context) error) (err error) {
	mayPass := func(err error) bool { return IsTemporary(err) && !IsGone(err) }
	for range 2 {
		attempt, cancel := context.WithTimeout(ctx, shapesPatience)
		err = retry.Policy{If: mayPass, Pause: 100 * time.Millisecond}.Do(attempt, func() error { return f(attempt) })
		if cancel(); !mayPass(err) || t.c.Client.Ping(ctx) != nil {
			return err
		}
	}
	return fmt.Errorf("%w: %w", errShapesAway, err)
}

// without gives the topic up, with a notice, if err will not pass. It returns other errors.
func (t *shapesTopic) without(err error) error {
	problem := fmt.Sprint(err)
	remedy := "create the topic with 1 partition and cleanup.policy=compact, grant READ, WRITE and DESCRIBE_CONFIGS " +
		"on it, and restart"
	_, isCode := errors.AsType[*kerr.Error](err)
	isLost := IsGone(err) || errors.Is(err, changelog.ErrRecreated) || errors.Is(err, changelog.ErrDiverged) ||
		errors.Is(err, changelog.ErrTruncated)
	if refusal, ok := errors.AsType[*changelog.TopicError](err); ok {
		problem = refusal.Problem // its remedy is one for changelogs
	} else if errors.Is(err, errShapesAway) {
		remedy = "restart when the topic has a leader and enough replicas in sync; change no JSON type until then"
	} else if !isLost && (!isCode || IsTemporary(err)) {
		return err
	}
	t.isOff = true
	t.c.Notice(notice.Notice{Kind: notice.UnrecordedTypes, Subject: "topic " + t.Name,
		Problem: "the JSON types of the stores are not recorded, so a changed type can destroy state: " + problem,
		Remedy:  remedy})
	return nil
}

// refresh reads what was recorded since the last call.
func (t *shapesTopic) refresh(ctx context.Context) error {
	defer t.lock()()
	if t.isOff {
		return nil
	}
	return t.without(t.try(ctx, t.read))
}

func (t *shapesTopic) read(ctx context.Context) error {
	now, err := t.Range(ctx, Written)
	if err != nil {
		return err
	}
	t.next, err = t.c.scan(ctx, changelog.Range{Topic: t.Name, ID: t.id, From: t.next, End: now.End},
		func(r changelog.Record) error {
			partition, id := path.Split(string(r.Key))
			if t.shapes[partition] == nil {
				t.shapes[partition] = make(map[string]shapeRecord)
			}
			if s, ok := decodeShape(r.Value); ok {
				t.shapes[partition][id] = s
			} else {
				delete(t.shapes[partition], id)
			}
			return nil
		})
	return err
}

// recorded returns the shapes whose keys have the prefix, for the changelog with the given id.
func (t *shapesTopic) recorded(prefix, log string) (all []upgrade.Shape) {
	defer t.lock()()
	for _, id := range slices.Sorted(maps.Keys(t.shapes[prefix])) {
		if r := t.shapes[prefix][id]; r.Log == log {
			all = append(all, r.Shape)
		}
	}
	return all
}

func (t *shapesTopic) write(ctx context.Context, key string, value []byte) error {
	unlock := t.lock()
	isOff := t.isOff
	if unlock(); isOff {
		return nil
	}
	err := t.try(ctx, func(ctx context.Context) error {
		_, err := t.Write(ctx, map[string][]byte{key: value})
		return err
	})
	if err == nil {
		return nil
	}
	defer t.lock()()
	return t.without(fmt.Errorf("write to topic %s: %w", t.Name, err))
}
