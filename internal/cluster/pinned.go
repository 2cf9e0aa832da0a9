package cluster

import "context"

type pinnedKey struct{}

// Pin returns a context with which an instance reads only the first partitions of some inputs, as
// before they grew.
func Pin(ctx context.Context, counts map[string]int32) context.Context {
	return context.WithValue(ctx, pinnedKey{}, counts)
}

// Pinned returns the count that Pin has set for a topic, or 0.
func Pinned(ctx context.Context, topic string) int32 {
	counts, _ := ctx.Value(pinnedKey{}).(map[string]int32)
	return counts[topic]
}
