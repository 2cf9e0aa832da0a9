package registry

import (
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
)

// userFormat is a Format that reads the records of other programs in another way than its own.
type userFormat[T any] interface {
	ForUserTopic(*usertopic.Topic) Format[T]
}

// usedAs returns the serde with the format for this use of a topic.
func (u unbound[T]) usedAs(use serde.Use, topic *usertopic.Topic) unbound[T] {
	if f, ok := u.format.(userFormat[T]); ok && use != serde.Owns && use != serde.Writes {
		u.format = f.ForUserTopic(topic)
	}
	return u
}
