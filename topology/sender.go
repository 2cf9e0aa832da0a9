package topology

import "github.com/kolkstreams/kolk/internal/operator"

// formats returns the formats of a node's keys and values. It is called after Build, when all
// default serdes are known.
type formats func() (key, value operator.Format)

// sendsOwn declares that n also sends records that do not follow from the present input record.
// Their dead letters are encoded with these serdes: see operator.Sending.
func sendsOwn[K, V any](n *node, key codec[K], value codec[V]) {
	if n.b.built == nil {
		n.formats = func() (_, _ operator.Format) { return formatOf(n.b, key), formatOf(n.b, value) }
	}
}

func formatOf[T any](b *Builder, c codec[T]) operator.Format {
	s, _ := c.find(b)
	return operator.FormatOf(s)
}

// sendingOwn is sendsOwn for the node of a stream. It returns s.
func sendingOwn[K comparable, V any](s *stream[K, V]) *stream[K, V] {
	sendsOwn(s.at.node, s.key, s.value)
	return s
}
