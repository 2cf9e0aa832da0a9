// Package hotkeys finds the keys that most records of a task have, and the largest entries of its
// stores. Neither takes more memory when there are more keys.
//
// The package only reports. The option topology.HotKeys is implemented by operator.Combiner.
package hotkeys

import (
	"math/rand/v2"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state/spelling"
)

const (
	// perSecond is about how many records of an input are looked at in a second. So the costs do
	// not grow with the number of records.
	perSecond = 4000
	// halfLife is the time after which a record counts half.
	halfLife = time.Minute
	// measureEvery is how long the rate of an input is measured.
	measureEvery = 200 * time.Millisecond
)

// Input has the most frequent keys of an input partition. The zero value is ready.
type Input struct {
	keys     *sketch // nil before the first record
	every    int     // one record in so many is looked at; 0 means each
	skip     int     // records to pass before the next look
	read     int     // records since measured
	measured time.Time
	halved   time.Time
}

// Read takes records that were fetched, in order.
func (in *Input) Read(recs []engine.Record) {
	if in.keys == nil {
		in.keys = new(sketch)
	}
	in.read += len(recs)
	at, every := in.skip, max(1, in.every)
	for at < len(recs) {
		in.keys.add(recs[at].Key, int64(every))
		at += 1 + rand.IntN(2*every-1) // on average every; a fixed step could follow a period in the data
	}
	in.skip = at - len(recs)
}

// Tick lets older records count less. Call it several times a second.
func (in *Input) Tick(now time.Time) {
	if in.keys == nil {
		return
	}
	if in.halved.IsZero() {
		in.measured, in.halved = now, now
	}
	if took := now.Sub(in.measured); took >= measureEvery {
		in.every = int(float64(in.read) / took.Seconds() / perSecond)
		in.read, in.measured = 0, now
	}
	if now.Sub(in.halved) >= halfLife {
		in.keys.halve()
		in.halved = now
	}
}

// Records returns about how many records came in the last two minutes. Those of the first minute
// count half.
func (in *Input) Records() int64 {
	if in.keys == nil {
		return 0
	}
	return in.keys.total
}

// Top returns the n most frequent keys, the first one first, with their parts of Records. text
// returns a key in readable form.
func (in *Input) Top(n int, text func(key []byte) string) []Count {
	if in.keys == nil {
		return nil
	}
	return in.keys.top(n, text)
}

// Text returns an encoded key as short JSON. If decode is nil or fails, Text shows the bytes.
func Text(keys spelling.Keys, decode func([]byte) (any, error), key []byte) (text string) {
	defer func() {
		if recover() != nil {
			text = keys.Short(string(key))
		}
	}()
	if len(key) == keyBytes { // it was cut, perhaps within a character
		key = withoutPartialRune(key)
	}
	if decode != nil {
		if k, err := decode(key); err == nil {
			return keys.Short(k)
		}
	}
	return keys.Short(string(key))
}

func withoutPartialRune(text []byte) []byte {
	for n := range utf8.UTFMax {
		if whole := text[:len(text)-n]; utf8.Valid(whole) {
			return whole
		}
	}
	return text
}

// Skew compares each task with the others of its sub-topology: it returns how many times the
// average of all their records the task has. Tasks without others are left out. records has the
// number of each task, by its id.
func Skew(records map[string]int64) map[string]float64 {
	sum, tasks := make(map[string]int64), make(map[string]int64)
	for id, n := range records {
		sub, _, _ := strings.Cut(id, "_")
		sum[sub] += n
		tasks[sub]++
	}
	out := make(map[string]float64, len(records))
	for id, n := range records {
		sub, _, _ := strings.Cut(id, "_")
		if tasks[sub] > 1 && sum[sub] > 0 {
			out[id] = float64(n*tasks[sub]) / float64(sum[sub])
		}
	}
	return out
}
