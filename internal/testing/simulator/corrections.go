package simulator

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// A correction changes results, and the oracle has no model of that. So it comes after the verdict,
// and is judged by the bytes in the changelogs.

const (
	correctionMove = "correction"
	// secret is a key that no other bytes of a store resemble.
	secret = "forget-me"
)

// correct writes records of a new key, sets it in some stores, and erases it from all.
func (s *run) correct(r *rand.Rand) {
	app := s.application()
	top, err := s.build(app)
	if !s.check(err) || !s.check(s.produce(s.secrets(r))) || !s.sleep(staysRight) || !s.check(s.awaitInput()) {
		return
	}
	for _, sub := range graph.GraphOf(top).UpstreamFirst() { // a correction goes downstream
		for _, n := range sub.Nodes {
			i := slices.IndexFunc(sub.Stores, func(d *state.Decl) bool { return d.Name == n.WrittenStore })
			if i < 0 || s.ctx.Err() != nil {
				continue
			}
			if r.IntN(4) == 0 {
				s.begin(Move{Kind: pick(r, "kill", "drain", "abort", "lost response", "cut"), After: upTo(r, 200*ms),
					Seed: r.Uint64()})
			}
			if r.IntN(3) == 0 {
				s.check(s.set(r, app, sub.Stores[i]))
			}
			s.check(s.erase(r, app, n, sub))
		}
	}
	s.moving.Wait()
}

// secrets returns a record with the secret key for each input. It may be in any partition, as with
// a producer that has another partitioner.
func (s *run) secrets(r *rand.Rand) (all []*kgo.Record) {
	for _, t := range s.Case.Topics {
		if t.IsInput {
			all = append(all, &kgo.Record{Topic: t.Name, Partition: r.Int32N(t.Partitions), Key: []byte(secret),
				Value: []byte{0, 0, 0, 1, 0, 0, 0, 1}, Timestamp: time.UnixMilli(s.Case.Newest())})
		}
	}
	return all
}

// awaitInput waits until the instances have read all input, and have committed that.
func (s *run) awaitInput() error {
	for end := time.Now().Add(recovery); s.sleep(time.Second); {
		if _, isCaughtUp := s.progress(); isCaughtUp {
			s.sleep(commits)
			break
		} else if time.Now().After(end) {
			return fmt.Errorf("the application has not read its input after %v", recovery)
		}
	}
	return nil
}

// set checks that the changelog has the value, if the verb has succeeded.
func (s *run) set(r *rand.Rand, app string, d *state.Decl) error {
	const value, asBytes = "7017280452245743464", "abcdefgh"
	if c := s.retry(r, app, "state set", d.Name, secret, value); c.code != 0 {
		return refusalOnly(c)
	}
	rows, err := s.liveRows(graph.LogTopic(app, d))
	hasValue := func(r *kgo.Record) bool { return bytes.Contains(r.Value, []byte(asBytes)) }
	if err == nil && !slices.ContainsFunc(rows, hasValue) {
		return fmt.Errorf("state set has succeeded, but the changelog of %s has no row with the value", d.Name)
	}
	return err
}

// erase checks that no store of an operator has the key, if the verb has succeeded.
func (s *run) erase(r *rand.Rand, app string, n *graph.Node, sub *graph.Sub) error {
	if c := s.retry(r, app, "state erase", n.WrittenStore, secret); c.code != 0 {
		return refusalOnly(c)
	}
	for _, d := range sub.Stores {
		if d.Name != n.WrittenStore && !slices.Contains(n.Together, d.Name) {
			continue
		}
		if rows, err := s.liveRows(graph.LogTopic(app, d)); err != nil {
			return err
		} else if len(rows) > 0 {
			return fmt.Errorf("state erase of %s has succeeded, but partition %d of %s has the row %q", n.WrittenStore,
				rows[0].Partition, d.Name, rows[0].Key)
		}
	}
	return nil
}

// retry runs a correction until it is done or refused.
func (s *run) retry(r *rand.Rand, app, verb string, args ...string) *call {
	args = append(args, "--expect any")
	c := s.risk(r, app, verb, args...)
	for i := 0; c.err() != nil && refusalOnly(c) != nil && i < 4 && s.sleep(15*time.Second); i++ {
		c = s.execute(s.newCall(app, verb, args...))
	}
	return c
}

func refusalOnly(c *call) error {
	if c.code == verbs.Negative || c.code == verbs.Usage {
		return nil
	}
	return c.err()
}

// liveRows returns the rows with the secret key that compaction would leave in a topic.
func (s *run) liveRows(topic string) (rows []*kgo.Record, err error) {
	all, err := s.readAll([]string{topic})
	for _, r := range all {
		if bytes.Contains(r.Key, []byte(secret)) {
			rows = slices.DeleteFunc(rows, func(old *kgo.Record) bool {
				return old.Partition == r.Partition && bytes.Equal(old.Key, r.Key)
			})
			if r.Value != nil {
				rows = append(rows, r)
			}
		}
	}
	return rows, err
}

// RoundTrip implements http.RoundTripper: it hands a request to an instance.
func (s *run) RoundTrip(q *http.Request) (*http.Response, error) {
	all := s.processes()
	i := slices.IndexFunc(all, func(in *process) bool { return strings.EqualFold(in.name, q.URL.Host) })
	isUp := func() bool { return i >= 0 && !all[i].isKilled.Load() && sleep(all[i].Ended(), 0) }
	if !isUp() {
		return nil, errors.New("connection refused")
	}
	out := httptest.NewRecorder()
	if all[i].App.Handler().ServeHTTP(out, q); !isUp() {
		return nil, errors.New("connection reset")
	}
	return out.Result(), nil
}
