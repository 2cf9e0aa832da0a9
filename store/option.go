package store

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/seal"
)

// Option changes a store, which may be declared for processors or belong to an operator of package
// topology.
type Option interface {
	seal.Store
	seal.State
	seal.Table
	declare(*state.Decl)
}

// InMemory keeps the store in memory, and not on disk. The store still has a changelog, from which
// a restart restores it. So use it only for small stores.
func InMemory() Option { return option{set: func(d *state.Decl) { d.InMemory = true }} }

// KeepDecoded keeps the aggregates of an operator decoded until the commit, although kolk cannot
// prove that this gives the results of a trip through the serde for each record. Use it for a
// large aggregate, if Health has the notice "aggregates of store", or for a small one whose serde
// is slow. You vouch for two things:
//
//   - The serde gives back all that the functions look at. It does not round, it leaves out no
//     field that they read, and it writes only a nil pointer as null. The functions treat nil and
//     empty maps and slices alike, and times in all zones.
//   - Each map, slice and pointer in an aggregate belongs to that one place. The functions copy
//     what they take from the program or the record, and what they put into a second place.
//
// Otherwise results depend on the moments of commits, and keys can change each other's aggregates.
// A value that the serde refuses stops the application only if it is still there at the commit.
//
// Decoded aggregates count against kolk.Config.Memory, and can force an early commit. Sliding
// windows, and updates that are sent downstream, still need a copy of the aggregate.
//
// KeepDecoded changes nothing that is stored, so you can add and remove it with any deploy. It has
// no effect on the stores of processors and tables. If Config.OnProcessError lets a task continue,
// it only affects aggregates of numbers and booleans, partial aggregates and merged slices. If the
// serde is a serde.Nullable, it affects stored aggregates only if they are pointers.
func KeepDecoded() Option { return option{set: func(d *state.Decl) { d.KeepsDecoded = true }} }

// Changelog sets a topic configuration of the changelog, such as "segment.bytes". It takes
// precedence over kolk.Config.InternalTopics. Build rejects "cleanup.policy" and
// "message.timestamp.type", because the store could not be restored from a changelog with other
// values.
func Changelog(key, value string) Option {
	return option{set: func(d *state.Decl) {
		switch key {
		case "cleanup.policy", "message.timestamp.type":
			addFault(d, fmt.Sprintf("the changelog's %s cannot be chosen", key),
				"leave it out: the store could not be restored from a changelog with another one")
			return
		case "":
			addFault(d, "a topic configuration without a name",
				`name it, as in store.Changelog("segment.bytes", "104857600")`)
			return
		}
		if d.Config == nil {
			d.Config = make(map[string]string)
		}
		d.Config[key] = value
	}}
}

// Version starts the store empty, under new names, because the meaning of its state has changed.
// Use it when the types are the same as before, because kolk cannot notice such a change. Examples
// are another currency, or another key of the same type. n is at least 1. Without Version, names
// have no suffix.
//
// Version n of the store "words" has the changelog `<application>-words-v<n>-changelog`. Its
// repartition topic, if it has one, is named in the same way. Handles and health reports keep the
// plain name.
//
// The input continues from its committed offsets, so the new state lacks the earlier records. To
// fill it from history, use the command backfill. Nothing reads the old state and its topics any
// more. They stay until you delete the topics.
func Version(n int) Option {
	return option{set: func(d *state.Decl) {
		if n < 1 {
			addFault(d, fmt.Sprintf("version %d", n),
				"count versions from 1; leave Version out for names without a suffix")
			return
		}
		d.Version = n
	}}
}

// Renamed gives the name that the store had before. The changelog, the repartition topic and the
// local rows keep the old name. So you can go back to the version of the program that used it. Keep
// the option for as long as the store needs its state.
//
// An application does not start if its topology loses one store and gains another of the same
// format. Renamed then says what the new store is. With the old name, it is the same store. With an
// empty name, it is another store and starts empty.
//
// For the store of an operator, give the old name of the operator. For a join of two streams this
// is the name of the join, not the names of its stores.
func Renamed(old string) Option {
	return option{set: func(d *state.Decl) {
		if old == "" {
			d.Fresh = true
			return
		}
		if problem := illegal(old); problem != "" {
			addFault(d, "Renamed: "+problem, "give the name that the store had before")
			return
		}
		d.OldName = old
	}}
}

type (
	storeMark = seal.StoreMark
	stateMark = seal.StateMark
	tableMark = seal.TableMark
)

type option struct {
	storeMark
	stateMark
	tableMark
	set func(*state.Decl)
}

func (o option) declare(d *state.Decl) { o.set(d) }
