package inspect

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/spelling"
)

// Instance reads state through the HTTP API of an instance.
type Instance struct {
	*serve.Client
	URL string
}

// ErrNoStore means that an instance has no such store, or lets nobody query it.
var ErrNoStore = errors.New("the instance has no queryable store")

// Kind returns the kind of a store.
func (in Instance) Kind(ctx context.Context, store string) (string, error) {
	var stores []struct{ Store, Kind string }
	if err := in.get(ctx, "/stores", &stores); err != nil {
		return "", err
	}
	var names []string
	for _, s := range stores {
		if names = append(names, s.Store); s.Store == store {
			return s.Kind, nil
		}
	}
	return "", fmt.Errorf("%w %q; it has %s", ErrNoStore, store, cmp.Or(strings.Join(names, ", "), "none"))
}

func (in Instance) get(ctx context.Context, path string, out any) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return in.JSON(ctx, in.URL, path, out, json.MatchCaseInsensitiveNames(true))
}

// Scan visits the entries for the parameters q.
func (in Instance) Scan(ctx context.Context, store, kind string, q url.Values, visit func(Row, error) error) error {
	t, err := times(kind, state.FormOf(kind), q)
	if err != nil {
		return err
	}
	q = maps.Clone(q)
	for name, ms := range t {
		if _, isTime := parameters(state.FormOf(kind)); isTime && q.Has(name) {
			q.Set(name, strconv.FormatInt(ms, 10))
		}
	}
	q.Set("limit", "all")
	err = in.read(ctx, "/stores/"+url.PathEscape(store)+"?"+q.Encode(), visit)
	refusal, ok := errors.AsType[*serve.StatusError](err)
	if !ok {
		return err
	}
	var l line
	if json.Unmarshal([]byte(refusal.Text), &l) == nil && l.Error != "" {
		refusal.Text = l.Error
	}
	switch {
	case refusal.Reason == "absent":
		return nil
	case refusal.Status != http.StatusBadRequest:
		return err
	}
	return fmt.Errorf("%w: %s", state.ErrQuestion, strings.TrimPrefix(refusal.Text, state.ErrQuestion.Error()+": "))
}

type line struct {
	Row
	Error string `json:"error"`
}

func (in Instance) read(ctx context.Context, path string, visit func(Row, error) error) error {
	const patience = time.Minute
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(patience, func() { cancel(fmt.Errorf("nothing came for %v", patience)) })
	defer silence.Stop()
	resp, err := in.Get(ctx, in.URL, path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for lines := jsontext.NewDecoder(resp.Body); ; silence.Reset(patience) {
		var l line
		err := json.UnmarshalDecode(lines, &l)
		switch silence.Stop(); {
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("read the response of %s: %w", in.URL, err)
		case l.Key == nil:
			return fmt.Errorf("%s cannot go on: %s", in.URL, l.Error)
		}
		if err := visit(l.Row, nil); err != nil {
			return err
		}
	}
}

// Hot is a frequent key of a task's input.
type Hot struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Key       string  `json:"key"`
	Share     float64 `json:"share"` // of the task's records
}

// Top has the hottest keys, and the largest entries and keys.
type Top struct {
	Hot     []Hot    `json:"hot"`
	Large   []Large  `json:"large"`
	Keys    []Large  `json:"large_keys"`       // by all their rows
	Missing []string `json:"missing,omitzero"` // the errors of instances that do not answer
}

// Ask adds what the tasks with a store report, or all tasks if store is empty.
func (t *Top) Ask(ctx context.Context, c *serve.Client, urls []string, store string) error {
	type named struct{ Name string }
	var failed error
	var missing []string
	tasks := 0
	for _, url := range urls {
		var health struct {
			Tasks []struct {
				Task         string
				Stores       []named
				HotKeys      []Hot
				LargeEntries []Large
				LargeKeys    []Large
			}
		}
		if err := (Instance{c, url}).get(ctx, "/health", &health); err != nil {
			failed, missing = err, append(missing, err.Error())
		}
		for _, task := range health.Tasks {
			if store != "" && !slices.Contains(task.Stores, named{store}) {
				continue
			}
			tasks++
			var sub, partition int32
			_, _ = fmt.Sscanf(task.Task, "%d_%d", &sub, &partition) // all releases name tasks so
			for _, h := range task.HotKeys {
				h.Partition, h.Key = partition, spelling.Unquoted(h.Key)
				t.Hot = append(t.Hot, h)
			}
			t.Large = appendLarge(t.Large, task.LargeEntries, store, partition)
			t.Keys = appendLarge(t.Keys, task.LargeKeys, store, partition)
		}
	}
	if tasks == 0 {
		return cmp.Or(failed, errors.New("no running task has such a store"))
	}
	t.Missing = missing
	return nil
}

func appendLarge(to, reported []Large, store string, partition int32) []Large {
	for _, l := range reported {
		l.Key, _ = jsontext.AppendQuote(nil, spelling.Unquoted(text.Plain(l.Key))) // invalid UTF-8 is replaced
		if l.Partition = partition; store == "" || l.Store == store {
			to = append(to, l)
		}
	}
	return to
}

// Keep sorts the lists, and keeps the first n of each.
func (t *Top) Keep(n int) {
	slices.SortStableFunc(t.Hot, func(a, b Hot) int { return cmp.Compare(b.Share, a.Share) })
	slices.SortStableFunc(t.Large, func(a, b Large) int { return cmp.Compare(b.Bytes, a.Bytes) })
	slices.SortStableFunc(t.Keys, func(a, b Large) int { return cmp.Compare(b.Bytes, a.Bytes) })
	t.Keys = t.Keys[:min(n, len(t.Keys))]
	t.Hot, t.Large = t.Hot[:min(n, len(t.Hot))], t.Large[:min(n, len(t.Large))]
}
