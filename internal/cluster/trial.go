package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// copiedSetting matches the settings that say which records a topic accepts and keeps.
var copiedSetting = regexp.MustCompile(
	`^(cleanup\.policy|retention\..*|max\.message\.bytes|message\.timestamp\..*|min\.insync\.replicas)$`)

// EnsureTrial creates the application's copy of a user's topic unless it exists, and returns its
// number of partitions.
func (c *Cluster) EnsureTrial(ctx context.Context, topic string) (n int32, err error) {
	name := graph.TrialTopic(c.Application, topic)
	if n, err = c.Topics.ask(ctx, name); n == 0 && err == nil {
		err = c.createLike(ctx, name, topic)
	}
	for n == 0 && err == nil {
		if !retry.Sleep(ctx, 50*time.Millisecond) {
			err = ctx.Err()
			break
		}
		n, err = c.Topics.ask(ctx, name)
	}
	if err != nil {
		return 0, fmt.Errorf("create topic %s like %s for a dual run: %w; check that %[2]s exists, and the ACLs of both",
			name, topic, err)
	}
	return n, nil
}

func (c *Cluster) createLike(ctx context.Context, name, model string) error {
	found, err := c.Admin.ListTopics(ctx, model)
	if err = cmp.Or(err, found.Error()); err != nil {
		return err
	}
	described, _ := ReadSettings(ctx, c.Client, model)
	if err := described[model].Err; err != nil {
		return err
	}
	configs := make(map[string]*string)
	for key, setting := range described[model].all {
		if setting.IsOwn && copiedSetting.MatchString(key) {
			configs[key] = &setting.Text
		}
	}
	partitions := found[model].Partitions
	ofModel := int16(partitions.NumReplicas())
	factor, err := c.newFactor(ctx, []string{name}, ofModel)
	if err != nil {
		return err
	}
	_, err = c.Admin.CreateTopic(ctx, int32(len(partitions)), max(factor, ofModel), configs, name)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}
