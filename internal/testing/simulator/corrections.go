//go:build scenarios

package simulator

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/peercopy"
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
	if r.IntN(2) == 0 {
		s.check(s.eraseEverywhere(r, app, graph.GraphOf(top)))
		s.moving.Wait()
		// The key returns, for the commands that name a store.
		isBack := s.check(s.produce(s.secrets(r))) && s.sleep(staysRight) && s.check(s.awaitInput())
		if !isBack {
			return
		}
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
			s.check(s.erase(r, app, n, sub, sub.Stores[i]))
		}
	}
	s.moving.Wait()
	if !s.Settings.Callers && s.ctx.Err() == nil { // they expect the state that the verdict has seen
		s.eraseAndRebuild(r, graph.GraphOf(top))
	}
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
	rows, err := s.readAll([]string{graph.LogTopic(app, d)}) // an update from upstream may follow
	hasValue := func(r *kgo.Record) bool { return bytes.Contains(r.Value, []byte(asBytes)) }
	if err == nil && !slices.ContainsFunc(rows, hasValue) {
		return fmt.Errorf("state set has succeeded, but the changelog of %s has no row with the value", d.Name)
	}
	return err
}

// erase checks that no store of an operator keeps a row of the key, if the verb has succeeded. Rows
// that are written meanwhile do not count: a correction may be on its way. Other keys must stay.
func (s *run) erase(r *rand.Rand, app string, n *graph.Node, sub *graph.Sub, main *state.Decl) error {
	var logs []string
	hasElements := make(map[string]bool)
	for _, d := range sub.Stores {
		if d.Name == n.WrittenStore || slices.Contains(n.Together, d.Name) {
			logs = append(logs, graph.LogTopic(app, d))
			hasElements[graph.LogTopic(app, d)] = d.Elements != nil
		}
	}
	before, err := s.liveRows(logs)
	if err != nil {
		return err
	}
	key, wide := secret, ""
	for row := range before {
		if main.Layout.IsByID && strings.Contains(row.key, secret) { // the id is made of the key
			id, _ := main.KeyOf([]byte(row.key))
			key = string(id)
		}
	}
	if n.IsProcessor {
		wide = "--all-stores"
	}
	if c := s.retry(r, app, "state erase", n.WrittenStore, key, wide); c.code != 0 {
		return refusalOnly(c)
	}
	after, err := s.liveRows(logs)
	if err != nil {
		return err
	}
	// Elsewhere rows also go with time, or with a correction upstream.
	table, isTable := sub.Tables[main.Name]
	keepsOthers := isTable && !table.IsDerived && main.TTL == 0 && main.Retention == 0 && n.Sends == graph.Updates &&
		n.Holds == graph.HoldsNothing && n.Keys == graph.SameKeys && !n.ReplacesRows && !main.IsIndexed
	for row, offset := range before {
		now, isLive := after[row]
		// A group names its rows by their keys upstream. Such a row stays while its table has it.
		name := key
		if hasElements[row.topic] {
			name = string([]byte{0, byte(len(key))}) + key
		}
		switch isSecret := strings.Contains(row.key, name); {
		case isSecret && isLive && now == offset:
			return fmt.Errorf("state erase of %s has succeeded, but %s/%d has the row %q", main.Name, row.topic,
				row.partition, row.key)
		case isSecret:
			s.reached(erasedRows)
		case keepsOthers && row.topic == graph.LogTopic(app, main):
			if s.reached(erasedBeside); !isLive {
				return fmt.Errorf("state erase of %s has also deleted the row %q", main.Name, row.key)
			}
		}
	}
	return nil
}

// row is a key in a partition.
type row struct {
	topic     string
	partition int32
	key       string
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

// refusals are those that the manual lists. The exit code of a correction that breaks is the same.
var refusals = regexp.MustCompile(`follows the table upstream|no key can be erased|only its (operator|processor) can|` +
	`read the value as|the group is not empty|with --(partition|window)|the key is new|an update of the key waits|` +
	`would undo the correction`)

func refusalOnly(c *call) error {
	if (c.code == verbs.Negative || c.code == verbs.Usage) && refusals.MatchString(c.lastLine()) &&
		!strings.Contains(c.lastLine(), "unfinished") {
		return nil
	}
	return c.err()
}

// liveRows returns the rows that compaction would leave in some topics, with their offsets.
func (s *run) liveRows(topics []string) (map[row]int64, error) {
	all, err := s.readAll(topics)
	rows := make(map[row]int64)
	for _, r := range all {
		at := row{r.Topic, r.Partition, string(r.Key)}
		if rows[at] = r.Offset; r.Value == nil {
			delete(rows, at)
		}
	}
	return rows, err
}

// transport hands the HTTP requests of a process to an instance.
type transport struct {
	*run
	host string
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.URL.Path == peercopy.Path {
		return t.streamCopy(q)
	}
	all := t.processes()
	i := slices.IndexFunc(all, func(in *process) bool { return in.name == q.URL.Host })
	isUp := func() bool { return i >= 0 && !all[i].isKilled.Load() && sleep(all[i].Ended(), 0) }
	out := httptest.NewRecorder()
	if !isUp() || !t.net.carry(t.host, func() { all[i].App.Handler().ServeHTTP(out, q) }) || !isUp() {
		return nil, errors.New("connection reset")
	}
	return out.Result(), nil
}
