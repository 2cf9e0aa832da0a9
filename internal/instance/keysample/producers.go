package keysample

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
)

// sureBits is the evidence with which queries ask only one partition: five keys of four partitions.
// That is far less than a proof, since the next sample corrects it.
const sureBits = 10

// producers is what an instance knows about the producers of a group. The zero value knows nothing.
type producers struct {
	last graph.HashFit // of the last sample that had keys
	all  graph.HashFit // of all samples; stores keep the keys that have left the topics
	// proven has the hashes that samples have proven, also in earlier runs, with the latest at its
	// end.
	proven     []graph.KeyHash
	partitions int32
	// byTopic has the hash of each topic for which the last sample was a proof. Merged topics may
	// have different ones.
	byTopic map[string]graph.KeyHash
}

// remember adds what earlier runs have proven, and the oldest keys of the topics.
func (p *producers) remember(proven []graph.KeyHash, oldest graph.HashFit) {
	isKnown := func(h graph.KeyHash) bool { return slices.Contains(p.proven, h) }
	p.proven = append(slices.DeleteFunc(proven, isKnown), p.proven...)
	p.all = p.all.Plus(oldest)
}

// add takes a sample. It reports whether the latest proven hash has changed.
func (p *producers) add(g keycheck.Group) (isNews bool) {
	var fit graph.HashFit
	for _, s := range g {
		fit = fit.Plus(s.Fit())
	}
	if fit.Keys() == 0 {
		return false
	}
	p.last, p.all, p.partitions = fit, p.all.Plus(fit), g[0].Partitions
	p.byTopic = make(map[string]graph.KeyHash)
	for _, s := range g {
		if hash, isProven := p.proofIn(s.Fit()); isProven {
			p.byTopic[s.Topic] = hash
		}
	}
	hash, isProven := p.proofIn(fit)
	if !isProven {
		return false
	}
	isNews = len(p.proven) == 0 || hash != p.lastProven()
	isSame := func(h graph.KeyHash) bool { return h == hash }
	p.proven = append(slices.DeleteFunc(slices.Clone(p.proven), isSame), hash)
	return isNews
}

func (p *producers) proofIn(fit graph.HashFit) (_ graph.KeyHash, isProven bool) {
	hash, isKnown := fit.Usual()
	return hash, isKnown && keycheck.IsProof(fit.Keys(), p.partitions)
}

// lastProven is Java if no hash was proven.
func (p *producers) lastProven() graph.KeyHash {
	if len(p.proven) == 0 {
		return graph.Java
	}
	return p.proven[len(p.proven)-1]
}

// isAmbiguous reports whether more keys could change the result of hash.
func (p *producers) isAmbiguous() bool { return p.last.IsAmbiguous() }

// hash returns the hash of a topic's producers. isSure is set if no key is known to be elsewhere,
// and enough keys were seen.
func (p *producers) hash(topic string) (_ graph.KeyHash, isSure bool) {
	hash := p.lastProven()
	switch own, hasOwn := p.byTopic[topic]; {
	case p.last.Fits(hash):
	case hasOwn:
		hash = own
	case len(p.proven) == 0: // only a proof replaces a proof, or one stray would move the keys of Send
		hash, _ = p.last.Usual()
	}
	hadOthers := slices.ContainsFunc(p.proven, func(h graph.KeyHash) bool { return h != hash })
	hasEnough := !p.isAmbiguous() && keycheck.Bits(p.last.Keys(), p.partitions) >= sureBits
	return hash, hasEnough && p.all.Fits(hash) && !hadOthers
}
