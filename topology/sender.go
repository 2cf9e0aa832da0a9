package topology

import "github.com/kolkstreams/kolk/internal/operator"

// formats returns the formats of a node's keys and values. It is called after Build, when all
// default serdes are known.
type formats func() (key, value operator.Format)

// sendsOwn declares that n also sends records that do not follow from the present input record.
// Their dead letters are encoded with these serdes: see operator.Sending.
func (n *node) sendsOwn(key, value anyCodec) {
	if n.b.built == nil {
		n.formats = func() (_, _ operator.Format) { return key.format(n.b), value.format(n.b) }
	}
}

func sendsOwn[K, V any](n *node, key codec[K], value codec[V]) { n.sendsOwn(erase(key), erase(value)) }

func (c anyCodec) format(b *Builder) operator.Format { return c.typ.Format(c.find(b)) }

// sendingOwn is sendsOwn for the node of a stream. It returns s.
func sendingOwn[K comparable, V any](s *stream[K, V]) *stream[K, V] {
	sendsOwn(s.at.node, s.key, s.value)
	return s
}
