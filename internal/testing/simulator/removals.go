//go:build scenarios

package simulator

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/instance/host"
)

const removalMove = "false removal"

// drawRemovals adds false removals.
func (h *History) drawRemovals(forced string) {
	r := rand.New(rand.NewPCG(h.Seed, 1<<35+65))
	isByChance := r.IntN(8) == 0 && forced == "" && !h.isLean
	if !isByChance && forced != removalMove {
		return
	}
	h.isLean = false
	for range 1 + r.IntN(4) {
		h.Moves = append(h.Moves, h.drawMove(r, removalMove))
	}
}

// removeLiving does what a standby does that takes its owner for dead. The owner may hear of it
// late, and go on working beside its successor.
func (s *run) removeLiving(r *rand.Rand) {
	in := s.anyInstance(r)
	if in == nil {
		return
	}
	running := host.Of(in.App).Instance()
	if running == nil {
		return
	}
	id, _ := running.Identity()
	if id.Member == "" {
		return
	}
	late := upTo(r, ms, 4*time.Second)
	s.tell("%s is removed from its group, and its heartbeats take %v", in.name, late)
	s.net.add(late, fault{name: "late heartbeat", host: in.name, keys: []kmsg.Key{kmsg.Heartbeat}, delay: late})
	s.hinder(late)
	req := kmsg.LeaveGroupRequest{Group: in.application, Members: []kmsg.LeaveGroupRequestMember{{MemberID: id.Member}}}
	resp, err := req.RequestWith(s.ctx, s.producer)
	if err == nil && len(resp.Members) == 1 && resp.Members[0].ErrorCode == 0 {
		s.reached(removalMove)
		s.net.endWait(id.Member)
	}
	s.sleep(late)
}

// endWait breaks the connection on which a removed member waits for its group, so that it asks
// again. Kafka fails such a request at once, but kfake never responds to it. So it also abandons
// the request, or awaitAnswer would hold the member's next one back.
func (n *network) endWait(member string) {
	last, ok := n.lastAsked.LoadAndDelete(member)
	if !ok {
		return
	}
	close(last.(request).abandoned)
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if slices.Contains(c.asked, last.(request)) {
			c.Conn.Close()
		}
	}
}
