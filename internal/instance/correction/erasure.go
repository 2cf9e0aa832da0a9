package correction

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Erasure erases a key in all partitions, with a request and a transaction for each. Producers
// choose the partition, so no topology can say where a key is not.
type Erasure struct {
	Request Request // with a Partition, the erase is only there
	Send    func(Request) (Plan, error)
	// Holders returns Request.Holders. It is called only if there are rows to erase.
	Holders func([]Lookup) []string

	partitions []int32
	plans      []Plan // of the partitions
}

// digestGap separates the digests of several partitions.
const digestGap = "+"

const hasChanged = "the key has changed since --expect was printed"

func expects(expect, digest string) bool {
	return slices.Contains(strings.Split(expect, digestGap), digest)
}

func (p *Plan) isEmpty() bool {
	return !slices.ContainsFunc(slices.Collect(maps.Values(p.Rows)), func(n int) bool { return n > 0 })
}

func (e *Erasure) request(partition int32) Request {
	r := e.Request
	r.ID, r.Partition, r.IsPart = fmt.Sprint(r.ID, "-", partition), &partition, true
	return r
}

// Plan looks at all partitions, and changes nothing.
func (e *Erasure) Plan() (Plan, error) {
	e.partitions, e.plans = nil, nil
	first, end := int32(0), int32(1)
	if p := e.Request.Partition; p != nil {
		first, end = *p, *p+1
	}
	for partition := first; partition != end; partition++ {
		p, err := e.Send(e.request(partition))
		if err != nil || p.Refusal != "" {
			return p, err
		}
		if e.partitions, e.plans = append(e.partitions, partition), append(e.plans, p); e.Request.Partition == nil {
			end = max(p.Partitions, partition+1)
		}
	}
	return e.merge(e.plans), nil
}

// Execute erases after a Plan. It ends at the first error or conflict; tasks lists those that have
// committed by then.
func (e *Erasure) Execute() (_ Plan, tasks []string, err error) {
	now := slices.Clone(e.plans)
	expect := e.Request.Expect
	for i := range now {
		if expect != "" && expect != Any && !now[i].isEmpty() && !expects(expect, now[i].Digest) {
			now[i].Conflict = hasChanged
			return e.merge(now), nil, nil
		}
	}
	if all := e.merge(now); !all.isEmpty() && len(all.Lookups) > 0 {
		e.Request.Holders = e.Holders(all.Lookups)
	}
	for i, partition := range e.partitions {
		r := e.request(partition)
		r.Execute, r.WasEmpty = true, now[i].isEmpty()
		p, err := e.Send(r)
		if err != nil {
			return e.merge(now), tasks, err
		}
		if p.Digest == "" { // an earlier attempt has written
			p = now[i]
			p.IsWritten = true
		}
		if now[i] = p; p.Conflict != "" {
			break
		} else if p.IsWritten {
			tasks = append(tasks, p.Task)
		}
	}
	return e.merge(now), tasks, nil
}

// merge returns one plan for those of the partitions. Its Task lists the tasks that have the key.
func (e *Erasure) merge(plans []Plan) Plan {
	all := plans[0]
	all.Entries, all.Before, all.Rows = 0, nil, make(map[string]int)
	var tasks, digests []string
	for _, p := range plans {
		for store, n := range p.Rows {
			all.Rows[store] += n
		}
		all.Entries, all.IsWritten = all.Entries+p.Entries, all.IsWritten || p.IsWritten
		all.Before = append(all.Before, p.Before[:min(len(p.Before), mostShown-len(all.Before))]...)
		if p.Conflict != "" {
			all.Conflict = p.Conflict
		}
		if !p.isEmpty() {
			tasks, digests = append(tasks, p.Task), append(digests, p.Digest)
		}
	}
	if len(tasks) > 0 {
		all.Task, all.Digest = strings.Join(tasks, ", "), strings.Join(digests, digestGap)
	} else if len(plans) > 1 {
		all.Task += " to " + plans[len(plans)-1].Task
	}
	if int(all.Partitions) > len(plans) {
		all.Warnings = append(slices.Clip(all.Warnings), fmt.Sprintf("only partition %d of %d was looked at",
			e.partitions[0], all.Partitions))
	}
	return all
}
