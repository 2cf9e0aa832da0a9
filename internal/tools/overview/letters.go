package overview

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
)

const lettersShown = 50

// DeadLetters has the newest dead letters and kept records, as `dlq list` prints them.
type DeadLetters struct {
	Topics  []string     `json:"topics"` // of dead letters
	Letters []dlq.Letter `json:"letters"`
	Kept    []dlq.Letter `json:"kept"`
	// The commands replay Letters and Kept. Each is empty if none of these can be replayed.
	Command     string `json:"command,omitzero"`
	KeptCommand string `json:"kept_command,omitzero"`
	Hidden      string `json:"hidden,omitzero"` // why all keys and values are null
}

func (s *server) letters(ctx context.Context) (any, error) {
	c := s.kafka()
	if c == nil {
		return nil, errors.New("the instance has not joined the group yet; try again, or use " + s.Command("dlq", "list"))
	}
	ctx, cancel := context.WithTimeout(ctx, 8*time.Second)
	defer cancel()
	all, err := dlq.Newest(ctx, c, text.New(ctx, c.Resolved(), c.Application), lettersShown)
	if err != nil {
		return nil, fmt.Errorf("read the dead letters: %w; or use %s", err, s.Command("dlq", "list"))
	}
	out := DeadLetters{Topics: c.DeadLetters}
	var reasons []string
	for _, l := range all {
		l.Error, l.Key, l.Value = cut(l.Error), cutJSON(l.Key), cutJSON(l.Value)
		if s.hidden != nil {
			l.Key, l.Value, out.Hidden = nil, nil, s.hidden.Error()
		}
		isKept := strings.HasPrefix(l.ID, graph.DroppedTopic(c.Application)+"/")
		if isKept {
			out.Kept = append(out.Kept, l)
		} else {
			out.Letters = append(out.Letters, l)
		}
		switch {
		case l.State != dlq.Unknown && !slices.Contains(dlq.Replayable, l.State):
		case isKept:
			reasons = union(reasons, l.Reason)
		default:
			out.Command = s.Command(dlqWords("replay", c.DeadLetters)...)
		}
	}
	if len(reasons) > 0 {
		slices.Sort(reasons)
		out.KeptCommand = s.Command("dlq", "replay", "--reason", strings.Join(reasons, ","))
	}
	return out, nil
}

// cutJSON replaces a long value by a string with its beginning.
func cutJSON(v jsontext.Value) jsontext.Value {
	if plain := text.Plain(v); cut(plain) != plain {
		v, _ = jsontext.AppendQuote(nil, cut(plain)) // it is valid UTF-8
	}
	return v
}

func dlqWords(verb string, topics []string) []string {
	words := []string{"dlq", verb}
	for _, topic := range topics {
		words = append(words, "--topic", topic)
	}
	return words
}
