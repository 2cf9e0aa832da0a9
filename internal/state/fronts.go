package state

// Fronts has the typed values through which a store is used. A Live without types embeds it, and so
// is an Opener. The fronts have only the typed methods, because Go compiles each of their methods
// into the packages of users.
type Fronts struct {
	Processor any // the store's public interface
	Operator  any // a Table, Windows, Sessions or Versions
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
