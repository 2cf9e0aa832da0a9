package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Coordinators are the brokers' coordinators of groups or of transactions. They keep their state
// in a topic, which the brokers create at its first use.
type Coordinators struct {
	Topic            string
	Replicas, MinISR string // the brokers' settings for the topic; MinISR may be empty
	of               string
	kind             int8
}

// The kinds of coordinators.
var (
	OfGroups       = Coordinators{"__consumer_offsets", "offsets.topic.replication.factor", "", "group", 0}
	OfTransactions = Coordinators{"__transaction_state", "transaction.state.log.replication.factor",
		"transaction.state.log.min.isr", "transactional id", 1}
)

// Exceeds says that a setting asks for more brokers than are up; nothing if it does not.
func Exceeds(settings map[string]string, name string, brokers int) (problem, remedy string) {
	n, _ := strconv.Atoi(settings[name])
	if n <= brokers {
		return "", ""
	}
	up := fmt.Sprint(brokers, " brokers are")
	if brokers == 1 {
		up = "1 broker is"
	}
	return fmt.Sprintf("%s is %d, and %s up", name, n, up),
		fmt.Sprintf("start the brokers that are missing, or set %s=%d in each broker and restart it", name, brokers)
}

// Diagnose asks for the coordinator of a group or a transactional id, and looks for a setting that
// keeps it from working. isMissing is set if a broker says that there is none. The texts are empty
// if nothing was found, or no broker answers.
func (c *Cluster) Diagnose(ctx context.Context, k Coordinators, key string) (problem, remedy string, isMissing bool) {
	all, err := c.Admin.BrokerMetadata(ctx)
	if err != nil || len(all.Brokers) == 0 {
		return "", "", false
	}
	id := all.Brokers[0].NodeID
	settings := make(map[string]string)
	described, _ := c.Admin.DescribeBrokerConfigs(ctx, id) // the application may not be allowed to
	for _, d := range described {
		for _, kv := range d.Configs {
			settings[kv.Key] = kv.MaybeValue()
		}
	}
	req := &kmsg.FindCoordinatorRequest{CoordinatorType: k.kind, CoordinatorKey: key, CoordinatorKeys: []string{key}}
	resp, err := req.RequestWith(ctx, c.Client.Broker(int(id))) // the client itself would repeat it
	if err != nil {
		return "", "", false
	}
	code := resp.ErrorCode
	for _, found := range resp.Coordinators {
		code = found.ErrorCode
	}
	if code != kerr.CoordinatorNotAvailable.Code {
		if problem, _ = Exceeds(settings, k.MinISR, len(all.Brokers)); problem != "" { // its topic exists
			remedy = fmt.Sprintf("perhaps %s has too few replicas in sync: start the brokers that are missing, "+
				"or lower min.insync.replicas of that topic", k.Topic)
		}
		return problem, remedy, false
	}
	missing := fmt.Sprintf("the %s %s has no coordinator (COORDINATOR_NOT_AVAILABLE)", k.of, key)
	if problem, remedy = Exceeds(settings, k.Replicas, len(all.Brokers)); problem != "" {
		found, err := c.Admin.Metadata(ctx, k.Topic) // the setting only counts when the topic is created
		switch err = cmp.Or(err, found.Topics[k.Topic].Err); {
		case err == nil:
			remedy = fmt.Sprintf("%s exists, so perhaps a partition of it has no leader: start the brokers that are missing",
				k.Topic)
		case !IsGone(err):
			remedy = fmt.Sprintf("perhaps the brokers cannot create %s, which kolk cannot look up; if so, %s", k.Topic, remedy)
		}
		return missing + "; " + problem, remedy, true
	}
	return missing, fmt.Sprintf("perhaps a partition of %s has no leader, or the brokers cannot create that topic: "+
		"check that %s is at most their number, %d", k.Topic, k.Replicas, len(all.Brokers)), true
}
