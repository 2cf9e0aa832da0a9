package store

import (
	"context"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// opens sets how a declared store is opened. open gets serdes that know the topic of the store's
// records.
func opens[K comparable, V any](
	d *state.Decl, key serde.Serde[K], value serde.Serde[V],
	open func(state.Env, serde.Serde[K], serde.Serde[V]) state.Live,
) {
	d.Open = func(env state.Env) state.Live { return open(env, key, value) }
	d.DecodeKey = func(name []byte) (any, error) {
		tail := map[string]int{"window": windowTail, "session": sessionTail}[d.Kind]
		return key.Decode(name[:max(0, len(name)-tail)])
	}
	_, keyBinds := key.(serde.Binder[K])
	_, valueBinds := value.(serde.Binder[V])
	if !keyBinds && !valueBinds && serde.Name(key) != "json" && serde.Name(value) != "json" {
		return
	}
	d.Bind = func(ctx context.Context, topic string) (func(state.Env) state.Live, error) {
		use := serde.Owns
		if topic == d.Source {
			use = serde.Copies
		}
		k, err := serde.Bind(ctx, key, serde.Target{Topic: topic, Key: true, Use: use})
		if err != nil {
			return nil, &state.Unbound{Topic: topic, Key: true, Err: err}
		}
		v, err := serde.Bind(ctx, value, serde.Target{Topic: topic, Use: use})
		if err != nil {
			return nil, &state.Unbound{Topic: topic, Err: err}
		}
		return func(env state.Env) state.Live { return open(env, k, v) }, nil
	}
}
