// Package host lets the verbs reach the inside of a kolk.App, which users cannot.
package host

import (
	"context"

	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Inside is what an App shares with other packages of kolk.
type Inside struct {
	// Settings returns the checked configuration, with its defaults. It may be replaced before Run.
	Settings func() instance.Config
	// Instance returns nil unless the App runs.
	Instance func() *instance.Instance
	// Snapshot returns the status of the instance.
	Snapshot func() report.Snapshot
	// Mount adds routes to the built-in server and to App.Handler, before either is made.
	Mount func(...serve.Route)
	// Listen opens the port of the built-in server. Tests in virtual time replace it before Run.
	Listen serve.ListenFunc
	// RewordWith sets, before Run, what adapts the commands in remedies and errors to the program.
	RewordWith func(func(text string) string)
	// Failed gets the error that Run is about to return. It may be nil.
	Failed func(context.Context, error)
	// Beside has functions that run as long as Run does, a drain included.
	Beside []func(context.Context)
	// SinkChecks has a function for each attached sink, for `plan`. It returns nil if the table fits.
	SinkChecks []func(context.Context) *notice.Notice
}

// Field is embedded in kolk.App, under an unexported alias. It holds the *Inside as any, or each
// user's package would compile the generic types that an Inside reaches.
type Field struct{ inside any }

func (f *Field) field() *Field { return f }

// App is a *kolk.App.
type App interface{ field() *Field }

// Set is called by kolk.New.
func Set(a App, in *Inside) { a.field().inside = in }

// Of returns the inside of an App.
func Of(a App) *Inside { return a.field().inside.(*Inside) }
