package bench

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/integration/contract"
)

// look is the time between two checks whether a contender is done.
const look = 20 * time.Millisecond

// endOffsets returns the ends of topics.
func (s *session) endOffsets(ctx context.Context, topics []string) (kadm.ListedOffsets, error) {
	ends, err := s.adm.ListEndOffsets(ctx, topics...)
	if err != nil {
		return nil, err
	}
	return ends, ends.Error()
}

// uncommitted returns how many input records the group has not committed.
func (s *session) uncommitted(ctx context.Context, j job, ends kadm.ListedOffsets) (left int64, err error) {
	committed, err := s.adm.FetchOffsets(ctx, j.flags.AppID)
	if err != nil {
		return 0, err
	}
	ends.Each(func(e kadm.ListedOffset) {
		at := int64(0)
		if o, ok := committed.Lookup(e.Topic, e.Partition); ok && o.Err == nil {
			at = max(at, o.At)
		}
		left += max(0, e.Offset-at)
	})
	return left, nil
}

// inFlight returns how many records of the repartition topics the group has not committed.
func (s *session) inFlight(ctx context.Context, j job) (int64, error) {
	topics, err := s.internalTopics(ctx, j)
	topics = slices.DeleteFunc(topics, func(t string) bool { return !strings.HasSuffix(t, "-repartition") })
	if err != nil || len(topics) == 0 {
		return 0, err
	}
	ends, err := s.endOffsets(ctx, topics)
	if err != nil {
		return 0, err
	}
	return s.uncommitted(ctx, j, ends)
}

// wait waits until the process is done. It returns an error if the process ends before.
func (r *Process) wait(ctx context.Context, isDone func() (bool, error)) error {
	for {
		select {
		case <-r.Done():
			return r.Ended()
		case <-ctx.Done():
			return fmt.Errorf("not done: %w\n%s", ctx.Err(), r.stderr)
		case <-time.After(look):
		}
		done, err := isDone()
		if err != nil || done {
			return err
		}
	}
}

// waitFilled waits until each partition has all of its keys. It returns how many records are left
// then.
func (s *session) waitFilled(ctx context.Context, p *Process, j job, d *dataset, ends kadm.ListedOffsets,
	guarantee string) (left int64, err error) {
	err = p.wait(ctx, func() (bool, error) {
		at, err := s.positions(ctx, j, guarantee)
		left = 0
		for i, n := range d.filling {
			end, _ := ends.Lookup(d.topics[0], int32(i))
			if err != nil || at[i] < n {
				return false, err
			}
			left += end.Offset - at[i]
		}
		return true, nil
	})
	return left, err
}

// positions returns by partition how many records of a count were processed.
func (s *session) positions(ctx context.Context, j job, guarantee string) ([]int64, error) {
	at := make([]int64, j.flags.Partitions)
	if guarantee == contract.AtLeastOnce {
		// Commits are 30 s apart. But each record has an output record in the partition of the same
		// number.
		out, err := s.endOffsets(ctx, []string{j.flags.Out})
		for i := range at {
			o, _ := out.Lookup(j.flags.Out, int32(i))
			at[i] = o.Offset
		}
		return at, err
	}
	committed, err := s.adm.FetchOffsets(ctx, j.flags.AppID)
	for i := range at {
		if o, ok := committed.Lookup(j.flags.In[0], int32(i)); ok && o.Err == nil {
			at[i] = o.At
		}
	}
	return at, err
}

// done reports whether the input is committed and, under exactly-once, the output can be read.
// Under at-least-once it reports whether the output is complete. There the commit interval is 30 s,
// so the last commit comes with the close and is checked later.
func (s *session) done(ctx context.Context, j job, d *dataset, ends kadm.ListedOffsets, r *Result) (bool, error) {
	left, err := s.uncommitted(ctx, j, ends)
	if err == nil && left == 0 {
		left, err = s.inFlight(ctx, j)
	}
	if err != nil {
		return false, err
	}
	if r.Guarantee == contract.AtLeastOnce {
		if left == 0 || r.Scenario == CountCached {
			return left == 0, nil
		}
		high, err := s.endOffsets(ctx, []string{j.flags.Out})
		return total(high) >= d.want.records, err
	}
	if left > 0 {
		return false, nil
	}
	stable, err := s.adm.ListCommittedOffsets(ctx, j.flags.Out)
	if err == nil {
		err = stable.Error()
	}
	if err != nil {
		return false, err
	}
	high, err := s.endOffsets(ctx, []string{j.flags.Out})
	return total(stable) == total(high), err
}

// total returns the sum of offsets.
func total(offsets kadm.ListedOffsets) (sum int64) {
	offsets.Each(func(o kadm.ListedOffset) { sum += o.Offset })
	return sum
}

// expel removes members of a classic group whose process has ended without leaving. It returns
// their number.
func (s *session) expel(ctx context.Context, j job) (int, error) {
	groups, err := s.adm.DescribeGroups(ctx, j.flags.AppID)
	if err != nil {
		return 0, err
	}
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = j.flags.AppID
	for _, m := range groups[j.flags.AppID].Members {
		member := kmsg.NewLeaveGroupRequestMember()
		member.MemberID, member.InstanceID = m.MemberID, m.InstanceID
		req.Members = append(req.Members, member)
	}
	if len(req.Members) == 0 {
		return 0, nil
	}
	resp, err := req.RequestWith(ctx, s.cl)
	if err != nil {
		return 0, err
	}
	return len(req.Members), kerr.ErrorForCode(resp.ErrorCode)
}
