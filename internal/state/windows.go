package state

// Windows is a window store as typed operators use it. The store's Live implements it. Times are in
// ms, and bounds are inclusive.
//
// The observed time is the largest start that was written, also after a restore. A window expires
// when its start is behind the observed time by the retention or more. Reads do not see an expired
// window, and writes to it are refused.
type Windows[K comparable, V any] interface {
	// Lookup returns the value of a window and the time of its last write.
	Lookup(key K, start int64) (value V, at int64, ok bool)
	// Modify replaces the value of a window by the result of f, with one lookup. f must not use the
	// store. If f panics, the value stays as it was. If keep is false, the value is deleted. If the
	// window has expired, Modify returns false without calling f, and the caller counts the record.
	Modify(key K, start int64, f func(old V, at int64, ok bool) (value V, newAt int64, keep bool)) bool
	// Fetch visits the windows of one key that start in [from, to], ordered by start, until visit
	// returns false. It sees the store as it was at the call, so visit may write.
	Fetch(key K, from, to int64, backward bool, visit func(start int64, value V, at int64) bool)
	// First returns the earliest start of a window, of any key, that is not before from.
	First(from int64) (start int64, ok bool)
	// Cursor returns a cursor over all keys, ordered by start, then by encoded key.
	Cursor() Cursor[K, V]
}

// Sessions is a session store as typed operators use it. The store's Live implements it. Start and
// end are inclusive, in ms. A session expires when its end is behind the largest end that was
// written, by the retention or more.
type Sessions[K comparable, V any] interface {
	// Lookup returns the value of exactly this session.
	Lookup(key K, start, end int64) (value V, ok bool)
	// Find visits the sessions of one key with end >= from and start <= to, ordered by end, then by
	// start, until visit returns false. It sees the store as it was at the call, so visit may
	// write.
	Find(key K, from, to int64, visit func(start, end int64, value V) bool)
	// Put sets the value of a session. If the session has expired, Put returns false, and the
	// caller counts the record.
	Put(key K, start, end int64, value V) bool
	// Remove deletes exactly this session.
	Remove(key K, start, end int64)
	// First returns the earliest end of a session, of any key, that is not before from.
	First(from int64) (end int64, ok bool)
	// Cursor returns a cursor over all keys, ordered by end, then by start, then by encoded key.
	Cursor() Cursor[K, V]
}

// Cursor reads windows or sessions in the order of time, with bounded memory. It stays valid over
// commits and checkpoints, as long as the selected entries neither change nor expire.
type Cursor[K comparable, V any] interface {
	// Select begins anew, with the entries whose Timed.At is in [from, to].
	Select(from, to int64)
	// Peek returns Timed.At of the next entry, and whether there is one.
	Peek() (at int64, ok bool)
	// Take moves past the entry that Peek has found, and returns it unless it is gone.
	Take() (e Timed[K, V], ok bool)
	// Skip moves past the entry that Peek has found.
	Skip()
}

// Timed is a window or a session with its value.
type Timed[K comparable, V any] struct {
	Key     K
	Value   V
	At      int64 // a window's start, or a session's end
	From    int64 // a session's start
	Written int64 // time of the last write
}
