package overview

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
)

const lettersShown = 50

// DeadLetters has the newest dead letters and kept records, as `dlq list` prints them.
type DeadLetters struct {
	Topics  []string     `json:"topics"`
	Command string       `json:"command"` // that replays them
	Letters []dlq.Letter `json:"letters"`
	Hidden  string       `json:"hidden,omitzero"` // why all keys and values are null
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
	out := DeadLetters{Topics: c.LetterTopics(), Command: s.Command(dlqWords("replay", c.DeadLetters)...), Letters: all}
	if len(all) > 0 && strings.HasPrefix(all[0].ID, graph.DroppedTopic(c.Application)+"/") { // so there are only those
		out.Command = s.Command("dlq", "replay", "--reason", all[0].Reason)
	}
	for i, l := range all {
		all[i].Error, all[i].Key, all[i].Value = cut(l.Error), cutJSON(l.Key), cutJSON(l.Value)
		if s.hidden != nil {
			all[i].Key, all[i].Value, out.Hidden = nil, nil, s.hidden.Error()
		}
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
