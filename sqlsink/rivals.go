package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Two sinks of one name each get only a part of the records. With two groups and one database, they
// take turns at a row of offsets. With one group and two databases, the group divides the
// partitions between them.

const (
	// rivalMoves is more than an earlier owner makes before it learns that it is none any more.
	rivalMoves = 3
	// rivalLasts is how long the notice stays after the last move.
	rivalLasts = time.Hour
	// ownNames must not say to empty a table, nor to write to the old one, which would double rows.
	ownNames = "give each its own Config.Name or UpsertConfig.Name and a new table, and keep the old one: " +
		"a new name writes all that the topic still has, and no more"
	rivalRemedy = "the sink has not checked for missing rows, so compare your table with the topic; " +
		"if both write the same rows to the same table, one sink is enough; otherwise " + ownNames
)

// countMove counts an advance of the offset that this process has neither made nor proposed, if the
// group confirms that the partition is its own.
func (p *partition) countMove(ctx context.Context, cl *kgo.Client, from position) {
	if p.expected[p.at] || !p.publish(ctx, cl) {
		return
	}
	if p.moves, p.movedAt = p.moves+1, time.Now(); p.moves == 1 {
		p.cfg.Log.Warn("another writer has moved the offset of a SQL sink; that is normal after a rebalance",
			"sink", p.name, "partition", p.index, "from", from.next, "to", p.at.next)
	}
}

// reportRival sets or ends the notice of a row that has two writers.
func (p *partition) reportRival() {
	switch c := (concern{p.index, "rival"}); {
	case p.storedName != p.name:
		p.warn(c, notice.SinkRows, fmt.Sprintf("it uses the offsets of sink %s, because table %s ignores the case of "+
			"letters; if these are two sinks, each lacks the records that the other has taken", p.storedName, p.table),
			"if it is one sink, call it "+p.storedName+" again; if they are two, "+ownNames)
	case p.moves >= rivalMoves && time.Since(p.movedAt) < rivalLasts:
		p.warn(c, notice.SinkRows, fmt.Sprintf("another writer has moved the offset of %s/%d in table %s %d times while "+
			"this instance owned the partition, so this sink has not written those records", p.topic, p.index, p.table,
			p.moves), "probably another application has a sink of this name in this database; "+rivalRemedy)
	default:
		p.end(c)
	}
}

// foreign explains a row whose offset belongs to another topic. It offers to begin again only if
// nothing shows that the row is in use.
func (p *partition) foreign(r row, before, first position) error {
	if before.topicID == r.topicID && before.next < r.next {
		p.foreignMovedAt = time.Now()
	}
	switch {
	case r.topic != p.topic:
		return problem{fmt.Errorf("its row of offsets is that of topic %s, because table %s ignores the case of letters",
			r.topic, p.table), "give this sink another Config.Name"}
	case time.Since(p.foreignMovedAt) < rivalLasts:
		return problem{errors.New("another writer moves its offset, for a topic of this name with another id"),
			"probably a sink of this name reads another cluster; give this one another Config.Name or database"}
	}
	return problem{errors.New("the topic was created again, or is on another cluster, so its offset does not hold"),
		"if a sink on another cluster uses this database, give this one another Config.Name; " +
			"if the topic is a copy, as after a mirror or a restore, its beginning has records that your table has " +
			"already, and they are written again: take a new Config.Name and a new table, or SET next_offset to the " +
			"first record that the table lacks; to write the topic from its beginning, run: " + p.move(p.at, first)}
}

// comparison finds members of the group that write to another database. A member publishes only an
// offset that its database has. So one that this database lacks is either from before a restore, or
// from another database; and only the latter is published again. A row that moves meanwhile is that
// of a replica, to which a proxy sends reads.
type comparison struct {
	*member
	lacking map[int32]lack // the first one of each partition since its row has moved
}

// lack is a published offset, and what the database has instead.
type lack struct {
	cluster.Offset
	has string
}

func (c *comparison) run(ctx context.Context, cl *kgo.Client) {
	published, own := c.published(ctx, cl), c.owned.now()
	if len(published) == 0 {
		return
	}
	var others []int32
	for _, o := range published {
		if o.Topic == c.topic && o.Err == nil && own[o.Partition] == nil {
			others = append(others, o.Partition)
		}
	}
	stored, err := c.readAll(ctx, others)
	if err != nil {
		return // the partitions report it
	}
	lacking, found := make(map[int32]lack), ""
	for _, index := range others {
		o, has := published.At(c.topic, index), "no offset"
		if next, ok := stored[index]; ok && next >= o.Next {
			continue
		} else if ok {
			has = fmt.Sprint("offset ", next)
		}
		first := c.lacking[index]
		if first.has != has {
			first = lack{o, has}
		}
		if lacking[index] = first; first.Next != o.Next || first.Stamped != o.Stamped {
			found = fmt.Sprintf("another member of group %s has written %s/%d up to offset %d, but table %s of this "+
				"database has %s; so each database gets only some partitions, unless reads go to a replica that stands still",
				c.groupName(), o.Topic, index, o.Next, c.table, has)
		}
	}
	c.lacking = lacking
	c.warn(concern{ofGroup, "databases"}, notice.SinkRows, found,
		"give all instances the same database and Config.OffsetsTable; if two sinks are meant, "+ownNames)
}
