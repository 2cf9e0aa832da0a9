package overview

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/dlq"
	"github.com/kolkstreams/kolk/internal/text"
)

const lettersShown = 50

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
	out := DeadLetters{Topics: c.DeadLetters, Command: s.Command(dlqWords("replay", c.DeadLetters)...)}
	for _, l := range all {
		if l.Error == "" { // it was dropped
			l.Error = l.Reason
		}
		out.Letters = append(out.Letters, Letter{At: printable(l.Time), Letter: l.ID, Origin: l.Source, Node: l.Node,
			Error: cut(l.Error), Key: cut(text.Plain(l.Key)), Value: cut(text.Plain(l.Value)),
			Replayed: l.State == dlq.Replayed})
	}
	return out, nil
}

func dlqWords(verb string, topics []string) []string {
	words := []string{"dlq", verb}
	for _, topic := range topics {
		words = append(words, "--topic", topic)
	}
	return words
}
