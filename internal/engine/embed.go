package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// The engine must read and set values inside some public types. These types embed one of the types
// below under an unexported alias. Only the functions in this file reach the embedded values.

// ContextNode has the task and the node of a processor's context.
type ContextNode struct {
	task    *Context
	node    *graph.Node
	outputs map[string]any // the Receive of each named output
}

func (p *ContextNode) contextNode() *ContextNode { return p }

// TaskOf returns the task of a context.
func TaskOf(p *ContextNode) *Context { return p.task }

// NodeOf returns the node of a context.
func NodeOf(p *ContextNode) *graph.Node { return p.node }

// OutputOf returns the Receive of a context's named output; nil if no node reads this output.
func OutputOf(p *ContextNode, name string) any { return p.outputs[name] }

// ContextOutput has the Receive to which a processor's context forwards records.
type ContextOutput[K comparable, V any] struct{ next Receive[K, V] }

func (l *ContextOutput[K, V]) contextOutput() *ContextOutput[K, V] { return l }

// ProcessorContext is implemented by the contexts of processors.
type ProcessorContext[K comparable, V any] interface {
	contextNode() *ContextNode
	contextOutput() *ContextOutput[K, V]
}

// Bind connects a context to its task, to its node's children, and to the children of its named
// outputs.
func Bind[K comparable, V any](
	c ProcessorContext[K, V], t *Context, node *graph.Node, next Receive[K, V], outputs map[string]any,
) {
	*c.contextNode() = ContextNode{t, node, outputs}
	c.contextOutput().next = next
}

// Next returns the Receive to which a context forwards records.
func Next[K comparable, V any](l *ContextOutput[K, V]) Receive[K, V] { return l.next }

// Check has the function with which a context checks whether a key belongs to its task.
type Check[K comparable] struct{ key func(K) error }

func (c *Check[K]) check() *Check[K] { return c }

// SetCheck sets the function of a Check. With nil, every key passes.
func SetCheck[K comparable](c interface{ check() *Check[K] }, key func(K) error) { c.check().key = key }

// CheckOf returns an error if a key is known to belong to another task.
func CheckOf[K comparable](c *Check[K], k K) error {
	if c.key == nil {
		return nil
	}
	return c.key(k)
}

// FixedKey has the key inside a processor.FixedKeyRecord.
type FixedKey[K comparable] struct {
	key       K
	null, set bool
}

func (f *FixedKey[K]) fixedKey() *FixedKey[K] { return f }

// NewFixedKey returns the key for a record.
func NewFixedKey[K comparable](k K, null bool) FixedKey[K] { return FixedKey[K]{k, null, true} }

// SetFixedKey sets the key of a record.
func SetFixedKey[K comparable](r interface{ fixedKey() *FixedKey[K] }, k K, null bool) {
	*r.fixedKey() = NewFixedKey(k, null)
}

// KeyOf returns a record's key and whether it is null. set is false if it has got none,
// as for a record that the user has created as a literal.
func KeyOf[K comparable](f *FixedKey[K]) (k K, null, set bool) { return f.key, f.null, f.set }

// HasKey reports whether a record has got a key, which may be null.
func HasKey[K comparable](r interface{ fixedKey() *FixedKey[K] }) bool { return r.fixedKey().set }

// Headers has the headers inside processor.Headers.
type Headers struct{ list []Header }

func (h *Headers) headers() *Headers { return h }

// SetHeaders sets the headers.
func SetHeaders(h interface{ headers() *Headers }, list []Header) { h.headers().list = list }

// HeadersOf returns the headers that SetHeaders has set.
func HeadersOf(h interface{ headers() *Headers }) []Header { return h.headers().list }

// ListOf returns the headers in h.
func ListOf(h *Headers) []Header { return h.list }

// Codec is the part of a serde that the engine needs.
type Codec[T any] interface {
	Encode(dst []byte, v T) ([]byte, error)
	Decode(src []byte) (T, error)
}

// TopicCodecs says how records of a topic are written and read. It is inside a topology.Topic.
type TopicCodecs[K comparable, V any] struct {
	Key   Codec[K]
	Value Codec[V]
	// Partition chooses one of n partitions. If it is nil, the hash of the key's bytes decides.
	Partition func(k K, v V, n int) int
	// Tail is how many bytes at the end of a key do not count for this hash.
	Tail int
	hash graph.KeyHash
}

func (e TopicCodecs[K, V]) topicCodecs() TopicCodecs[K, V] { return e }

// HasTopicCodecs is implemented by types that embed TopicCodecs.
type HasTopicCodecs[K comparable, V any] interface{ topicCodecs() TopicCodecs[K, V] }

// TopicCodecsOf returns the TopicCodecs inside a topic.
func TopicCodecsOf[K comparable, V any](t HasTopicCodecs[K, V]) TopicCodecs[K, V] {
	return t.topicCodecs()
}

// KeyHashOf returns the hash of a topic. Users would see an exported field or method.
func KeyHashOf[K comparable, V any](t TopicCodecs[K, V]) graph.KeyHash { return t.hash }

// SetKeyHash sets the hash of a topic.
func SetKeyHash[K comparable, V any](t *TopicCodecs[K, V], h graph.KeyHash) { t.hash = h }
