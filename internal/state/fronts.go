package state

// Fronts has the typed values through which a store is used. A Live without types embeds it, and so
// is an Opener. The fronts have only the typed methods, because Go compiles each of their methods
// into the packages of users.
type Fronts struct {
	Processor any // the store's public interface
	Operator  any // a Table, Windows, Sessions or Versions

	onWrite func()
}

// OnProcessorWrite has f called once, at the next write through the public interface of a store.
func OnProcessorWrite(l Live, f func()) { l.(interface{ fronts() *Fronts }).fronts().onWrite = f }

func (f *Fronts) fronts() *Fronts { return f }

// NoteWrite is called by the methods of Processor that write, if a table can have such a store.
func (f *Fronts) NoteWrite() {
	if f.onWrite != nil {
		f.onWrite()
		f.onWrite = nil
	}
}

// Opened implements Opener.
func (f *Fronts) Opened() any { return f.Processor }

func (f *Fronts) typed() any { return f.Operator }

// Typed returns the value through which operators use a store: its front, or else the store.
func Typed(l Live) any {
	if f, ok := l.(interface{ typed() any }); ok && f.typed() != nil {
		return f.typed()
	}
	return l
}
