package span

import "github.com/kolkstreams/kolk/internal/state"

// Public types embed these hooks, so that only packages of this module can read what the types
// contain.

type (
	// Windowed is implemented by types that embed WindowsHook.
	Windowed interface{ windows() Windows }
	// Sessioned is implemented by types that embed SessionsHook.
	Sessioned interface{ sessions() Sessions }
	// Joining is implemented by types that embed JoinHook.
	Joining interface{ join() Join }
	// Tailed is implemented by serdes of windowed keys.
	Tailed interface {
		tail() int
		faults() []state.Fault
	}
)

type (
	// WindowsHook carries Windows inside a public type.
	WindowsHook struct{ w Windows }
	// SessionsHook carries Sessions inside a public type.
	SessionsHook struct{ s Sessions }
	// JoinHook carries a Join inside a public type.
	JoinHook struct{ j Join }
	// TimeTail marks a serde that writes a key and then the start of a window.
	TimeTail struct{ Windows Windows }
	// SessionTail marks a serde that writes a key and then the end and the start of a session.
	SessionTail struct{}
	// SlotTail marks a serde that writes a key and then the number of a ranking's slot.
	SlotTail struct{}
	// JSONTail marks a serde that writes a key and then the members start and end of a JSON object.
	JSONTail struct{}
)

// SetWindow sets the window of a *window.Key of any type, in ms, and reports whether key is one.
// Package window provides it.
var SetWindow func(key any, start, end int64) bool

// SlotSize is the length of the number of a slot, in bytes.
const SlotSize = 2

func (h WindowsHook) windows() Windows    { return h.w }
func (h SessionsHook) sessions() Sessions { return h.s }
func (h JoinHook) join() Join             { return h.j }
func (TimeTail) tail() int                { return 8 }
func (SessionTail) tail() int             { return 16 }
func (SlotTail) tail() int                { return SlotSize }

func (t TimeTail) faults() []state.Fault  { return t.Windows.Faults() }
func (SessionTail) faults() []state.Fault { return nil }
func (SlotTail) faults() []state.Fault    { return nil }

func (JSONTail) faults() []state.Fault { return nil }

func (JSONTail) tail() int {
	return len(`,"start":"2006-01-02T15:04:05.000Z","end":"2006-01-02T15:04:05.000Z"}`)
}

// Hook returns the hook to embed in a public type.
func (w Windows) Hook() WindowsHook { return WindowsHook{w} }

// Hook returns the hook to embed in a public type.
func (s Sessions) Hook() SessionsHook { return SessionsHook{s} }

// Hook returns the hook to embed in a public type.
func (j Join) Hook() JoinHook { return JoinHook{j} }

// Of returns the content of a window.Spec.
func Of(w Windowed) Windows { return w.windows() }

// OfSessions returns the content of a window.SessionSpec.
func OfSessions(s Sessioned) Sessions { return s.sessions() }

// OfJoin returns the content of a window.JoinSpec.
func OfJoin(j Joining) Join { return j.join() }

// TailOf returns the number of bytes at the end of a serde's keys that are the window. Only the
// bytes before them choose the partition. For serdes of other keys it returns 0.
func TailOf(serde any) int {
	if t, ok := serde.(Tailed); ok {
		return t.tail()
	}
	return 0
}

// KeyFaults returns what is wrong with the windows in a serde's keys. For serdes of other keys it
// returns nothing.
func KeyFaults(serde any) []state.Fault {
	if t, ok := serde.(Tailed); ok {
		return t.faults()
	}
	return nil
}

// WindowsOf returns the windows in a serde's keys, without grace and retention. ok is false for
// serdes of sessions and of other keys.
func WindowsOf(serde any) (w Windows, ok bool) {
	t, ok := serde.(interface{ bare() Windows })
	if !ok {
		return w, false
	}
	return t.bare(), true
}

func (t TimeTail) bare() Windows { return t.Windows }
