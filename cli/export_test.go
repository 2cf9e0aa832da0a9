package cli

import "github.com/kolkstreams/kolk/internal/tools/verbs"

// EnvOf returns what Main or RunCommand run, without signals, which virtual time cannot have.
func EnvOf(s Service, hasOwnMain bool) *verbs.Env {
	e := envOf(s)
	if hasOwnMain {
		e = embeddedEnv(s)
	}
	e.Signals = false
	return e
}
