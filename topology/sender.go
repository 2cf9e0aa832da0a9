package topology

import "github.com/kolkstreams/kolk/internal/operator"

// formats returns the formats of a node's keys and values. It is called after Build, when all
// default serdes are known.
type formats func() (key, value operator.Format)

// sendsOwn declares that n also sends records that do not follow from the present input record.
// Their dead letters are encoded with these serdes: see operator.Sending.
//
// The dead letter is what n has sent: the record that waited, a window's key and final result, a
// table's new row or tombstone, a partial aggregate, or a timer's record. It includes changes that
// a function has made in place before the failure. Without a serde, or if that fails, the value is
// JSON or text, and the key is text. A serde of a schema registry is used only for a record that
// waited unchanged, as in InOrder or a join.
//
// LookUpAsync keeps its input record, so its dead letters can be replayed. The exceptions are a
// value above 64 KiB whose bytes differ from the input's, and a record that a savepoint has moved
// to another partition. Then the dead letter is the lookup's input, or its result if the failure
// was downstream.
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
